//! Forwards the options and methods of [`Lock`](crate::Lock) to the primitives that are built from it.

/// Defines the common options for a type with a method `try_map_locks(self, impl Fn(Lock) -> Result<Lock, E>)`.
macro_rules! shared_options {
    () => {
        shared_options!(@fallible renewed(lease: Duration), "Renews each hold while its guard lives.");
        shared_options!(@fallible fixed(lease: Duration), "Ends each hold after `lease`, without renewing it.");
        shared_options!(@fallible max_hold(limit: Duration), "Limits how long a hold may last.");
        shared_options!(@fallible stall_after(limit: Duration), "Ends a hold that reports no progress for `limit`.");
        shared_options!(@fallible max_waiters(limit: u32), "Limits the length of the queue.");
        shared_options!(@fallible label(label: &str), "Sets the label that other clients see while a hold lasts.");

        /// Calls `callback` when an acquisition has to wait. See [`Lock::on_wait`].
        #[must_use]
        pub fn on_wait(self, callback: impl Fn(&crate::types::busy::Busy) + Send + Sync + 'static) -> Self {
            let callback: std::sync::Arc<crate::engine::OnWait> = std::sync::Arc::new(callback);
            self.map_locks(|lock| Lock { on_wait: Some(callback.clone()), ..lock })
        }

        /// Sets the `class` label of this handle's metrics. See [`Lock::metrics_class`].
        #[cfg(feature = "metrics")]
        #[cfg_attr(docsrs, doc(cfg(feature = "metrics")))]
        #[must_use]
        pub fn metrics_class(self, class: &str) -> Self {
            self.map_locks(|lock| lock.metrics_class(class))
        }

        fn map_locks(self, change: impl Fn(Lock) -> Lock) -> Self {
            let Ok(changed) = self.try_map_locks(|lock| Ok::<_, std::convert::Infallible>(change(lock)));
            changed
        }
    };
    (@fallible $name:ident($argument:ident: $type:ty), $summary:literal) => {
        #[doc = concat!($summary, "\n\n# Errors\n\nSee [`Lock::", stringify!($name), "`].")]
        pub fn $name(self, $argument: $type) -> Result<Self, Error> {
            self.try_map_locks(|lock| lock.$name($argument))
        }
    };
}
pub(super) use shared_options;

/// Defines the common methods for a primitive that can have several holders and keeps a `Lock` in its field `lock`.
macro_rules! shared_holds {
    () => {
        /// Returns the name, including the prefix.
        #[must_use]
        pub fn name(&self) -> &str {
            self.lock.name()
        }

        /// Re-enters the hold of `owner`, with the same share and token, without a command.
        ///
        /// # Errors
        ///
        /// See [`Lock::acquire_as`].
        pub fn acquire_as(&self, owner: &Owner) -> Result<Guard, Error> {
            self.lock.acquire_as(owner)
        }

        /// Reads the holders and the length of the queue. Fails with
        /// [`ErrorKind::WrongKind`](crate::ErrorKind::WrongKind) if another primitive uses the name.
        #[doc = behaves_like!("Lock::inspect")]
        pub async fn inspect(&self) -> Result<SeenShares, Error> {
            engine::inspect_shared(&self.lock.driver.context, &self.lock.spec.keys).await
        }

        /// Ends one inspected hold and leaves the others.
        #[doc = behaves_like!("Lock::force_release")]
        pub async fn force_release(&self, seen: &SeenHold) -> Result<Evicted, Error> {
            engine::evict_hold(&self.lock.driver.context, &self.lock.spec.keys, seen).await
        }
    };
}
pub(super) use shared_holds;
