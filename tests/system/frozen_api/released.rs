// Uses every public item of every release. Only tests/frozen_api/freeze appends to it; never edit it.
pub mod v0_1_0 {
pub const FEATURES: &[&str] = &["leasehold-fencing/default", "leasehold-fencing/http", "leasehold-fencing/issue", "leasehold-fencing/mysql", "leasehold-fencing/object-store", "leasehold-fencing/postgres", "leasehold-fencing/redis", "leasehold-fencing/serde", "leasehold-fencing/sqlite", "leasehold-fencing/tracing", "leasehold/default", "leasehold/metrics", "leasehold/serde", "leasehold/tls", "leasehold/unix-sockets"];
use leasehold_fencing::Dialect as _;
fn fencing_Dialect<This>(value: This) -> impl Sized + sqlx::Database where This: leasehold_fencing::Dialect { value }
fn fencing_Dialect_MIGRATION<This>() -> (&'static str,) where This: leasehold_fencing::Dialect { let exact = (<This as leasehold_fencing::Dialect>::MIGRATION,); exact }
fn fencing_Dialect_is_Dialect(value: sqlx::MySql) -> impl leasehold_fencing::Dialect { value }
fn fencing_Dialect_is_Dialect_2(value: sqlx::Postgres) -> impl leasehold_fencing::Dialect { value }
fn fencing_Dialect_is_Dialect_3(value: sqlx::Sqlite) -> impl leasehold_fencing::Dialect { value }
use leasehold_fencing::FenceError as _;
fn fencing_FenceError<E>(value: leasehold_fencing::FenceError<E>) -> leasehold_fencing::FenceError<E> { value }
fn fencing_FenceError_2(value: leasehold_fencing::FenceError) -> leasehold_fencing::FenceError<std::convert::Infallible> { value }
fn fencing_FenceError_3<E>(value: leasehold_fencing::FenceError<E>) -> (leasehold_fencing::Token,) { let leasehold_fencing::FenceError::Stale { ours: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_FenceError_4<E>(value: leasehold_fencing::FenceError<E>) -> (leasehold_fencing::Mark,) { let leasehold_fencing::FenceError::Stale { stored: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_FenceError_5<E>(ours: leasehold_fencing::Token, stored: leasehold_fencing::Mark) -> leasehold_fencing::FenceError<E> { leasehold_fencing::FenceError::Stale { ours, stored } }
fn fencing_FenceError_6<E>(value: leasehold_fencing::FenceError<E>) -> (leasehold_fencing::Token,) { let leasehold_fencing::FenceError::Duplicate { ours: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_FenceError_7<E>(value: leasehold_fencing::FenceError<E>) -> (leasehold_fencing::Mark,) { let leasehold_fencing::FenceError::Duplicate { stored: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_FenceError_8<E>(ours: leasehold_fencing::Token, stored: leasehold_fencing::Mark) -> leasehold_fencing::FenceError<E> { leasehold_fencing::FenceError::Duplicate { ours, stored } }
fn fencing_FenceError_9<E>(value: leasehold_fencing::FenceError<E>) -> (leasehold_fencing::Token,) { let leasehold_fencing::FenceError::NoClaim { ours: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_FenceError_10<E>(ours: leasehold_fencing::Token) -> leasehold_fencing::FenceError<E> { leasehold_fencing::FenceError::NoClaim { ours } }
fn fencing_FenceError_11<E>(value: leasehold_fencing::FenceError<E>) -> (leasehold_fencing::Token,) { let leasehold_fencing::FenceError::WrongResource { ours: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_FenceError_12<E>(value: leasehold_fencing::FenceError<E>) -> (std::sync::Arc<str>,) { let leasehold_fencing::FenceError::WrongResource { scope: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_FenceError_13<E>(ours: leasehold_fencing::Token, scope: std::sync::Arc<str>) -> leasehold_fencing::FenceError<E> { leasehold_fencing::FenceError::WrongResource { ours, scope } }
fn fencing_FenceError_14<E>(value: leasehold_fencing::FenceError<E>) -> (leasehold_fencing::Token,) { let leasehold_fencing::FenceError::NoSuchRow { ours: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_FenceError_15<E>(ours: leasehold_fencing::Token) -> leasehold_fencing::FenceError<E> { leasehold_fencing::FenceError::NoSuchRow { ours } }
fn fencing_FenceError_16<E>(value: leasehold_fencing::FenceError<E>) -> (usize,) { let leasehold_fencing::FenceError::NameTooLong { length: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_FenceError_17<E>(value: leasehold_fencing::FenceError<E>) -> (usize,) { let leasehold_fencing::FenceError::NameTooLong { limit: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_FenceError_18<E>(length: usize, limit: usize) -> leasehold_fencing::FenceError<E> { leasehold_fencing::FenceError::NameTooLong { length, limit } }
fn fencing_FenceError_19<E>(value: leasehold_fencing::FenceError<E>) -> (E,) { let leasehold_fencing::FenceError::Store { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_FenceError_20<E>(field0: E) -> leasehold_fencing::FenceError<E> { leasehold_fencing::FenceError::Store(field0) }
fn fencing_FenceError_unless_accepted<E>(token: &leasehold_fencing::Token, stored: std::option::Option<leasehold_fencing::Mark>) -> (std::result::Result<leasehold_fencing::Verdict, leasehold_fencing::FenceError<E>>,) { let exact = (<leasehold_fencing::FenceError<E>>::unless_accepted(token, stored),); exact }
fn fencing_FenceError_unless_claimed<E>(token: &leasehold_fencing::Token, stored: std::option::Option<leasehold_fencing::Mark>) -> (std::result::Result<(), leasehold_fencing::FenceError<E>>,) { let exact = (<leasehold_fencing::FenceError<E>>::unless_claimed(token, stored),); exact }
const fn fencing_FenceError_is_refused<'this, E>(this: &'this leasehold_fencing::FenceError<E>) -> (bool,) { let exact = (<leasehold_fencing::FenceError<E>>::is_refused(this),); exact }
const fn fencing_FenceError_stored<'this, E>(this: &'this leasehold_fencing::FenceError<E>) -> (std::option::Option<leasehold_fencing::Mark>,) { let exact = (<leasehold_fencing::FenceError<E>>::stored(this),); exact }
fn fencing_FenceError_map_store<E, F>(this: leasehold_fencing::FenceError<E>, map: impl std::ops::FnOnce(E) -> F) -> (leasehold_fencing::FenceError<F>,) { let exact = (<leasehold_fencing::FenceError<E>>::map_store::<F>(this, map),); exact }
fn fencing_FenceError_is_Send<E>(value: leasehold_fencing::FenceError<E>) -> impl std::marker::Send where E: std::marker::Send { value }
fn fencing_FenceError_is_Sync<E>(value: leasehold_fencing::FenceError<E>) -> impl std::marker::Sync where E: std::marker::Sync { value }
fn fencing_FenceError_is_Unpin<E>(value: leasehold_fencing::FenceError<E>) -> impl std::marker::Unpin where E: std::marker::Unpin { value }
fn fencing_FenceError_is_UnwindSafe<E>(value: leasehold_fencing::FenceError<E>) -> impl std::panic::UnwindSafe where E: std::panic::UnwindSafe { value }
fn fencing_FenceError_is_RefUnwindSafe<E>(value: leasehold_fencing::FenceError<E>) -> impl std::panic::RefUnwindSafe where E: std::panic::RefUnwindSafe { value }
fn fencing_FenceError_is_Debug<E>(value: leasehold_fencing::FenceError<E>) -> impl std::fmt::Debug where E: std::fmt::Debug { value }
fn fencing_FenceError_is_Clone<E>(value: leasehold_fencing::FenceError<E>) -> impl std::clone::Clone where E: std::clone::Clone { value }
fn fencing_FenceError_is_PartialEq<E>(value: leasehold_fencing::FenceError<E>) -> impl std::cmp::PartialEq where E: std::cmp::PartialEq { value }
fn fencing_FenceError_is_Eq<E>(value: leasehold_fencing::FenceError<E>) -> impl std::cmp::Eq where E: std::cmp::Eq { value }
fn fencing_FenceError_is_Error<E>(value: leasehold_fencing::FenceError<E>) -> impl std::error::Error where E: std::error::Error + 'static, leasehold_fencing::FenceError<E>: std::fmt::Debug + std::fmt::Display { value }
fn fencing_FenceError_is_Display<E>(value: leasehold_fencing::FenceError<E>) -> impl std::fmt::Display where E: std::fmt::Display { value }
use leasehold_fencing::FencedCommand as _;
fn fencing_FencedCommand(value: leasehold_fencing::FencedCommand) -> leasehold_fencing::FencedCommand { value }
fn fencing_FencedCommand_new(name: &str) -> (leasehold_fencing::FencedCommand,) { let exact = (<leasehold_fencing::FencedCommand>::new(name),); exact }
fn fencing_FencedCommand_key(this: leasehold_fencing::FencedCommand, key: impl std::convert::AsRef<[u8]>) -> (leasehold_fencing::FencedCommand,) { let exact = (<leasehold_fencing::FencedCommand>::key(this, key),); exact }
fn fencing_FencedCommand_arg(this: leasehold_fencing::FencedCommand, word: impl std::convert::AsRef<[u8]>) -> (leasehold_fencing::FencedCommand,) { let exact = (<leasehold_fencing::FencedCommand>::arg(this, word),); exact }
fn fencing_FencedCommand_is_Send(value: leasehold_fencing::FencedCommand) -> impl std::marker::Send { value }
fn fencing_FencedCommand_is_Sync(value: leasehold_fencing::FencedCommand) -> impl std::marker::Sync { value }
fn fencing_FencedCommand_is_Unpin(value: leasehold_fencing::FencedCommand) -> impl std::marker::Unpin { value }
fn fencing_FencedCommand_is_UnwindSafe(value: leasehold_fencing::FencedCommand) -> impl std::panic::UnwindSafe { value }
fn fencing_FencedCommand_is_RefUnwindSafe(value: leasehold_fencing::FencedCommand) -> impl std::panic::RefUnwindSafe { value }
fn fencing_FencedCommand_is_Debug(value: leasehold_fencing::FencedCommand) -> impl std::fmt::Debug { value }
fn fencing_FencedCommand_is_Clone(value: leasehold_fencing::FencedCommand) -> impl std::clone::Clone { value }
use leasehold_fencing::FencedObject as _;
fn fencing_FencedObject(value: leasehold_fencing::FencedObject) -> leasehold_fencing::FencedObject { value }
fn fencing_FencedObject_token<'this>(this: &'this leasehold_fencing::FencedObject) -> (&'this leasehold_fencing::Token,) { let exact = (<leasehold_fencing::FencedObject>::token(this),); exact }
fn fencing_FencedObject_content<'this>(this: &'this leasehold_fencing::FencedObject) -> (std::option::Option<&'this bytes::Bytes>,) { let exact = (<leasehold_fencing::FencedObject>::content(this),); exact }
fn fencing_FencedObject_put<'this>(this: &'this mut leasehold_fencing::FencedObject, content: impl std::convert::Into<bytes::Bytes>) -> impl std::future::Future<Output = std::result::Result<(), leasehold_fencing::FenceError<object_store::Error>>> { <leasehold_fencing::FencedObject>::put(this, content) }
fn fencing_FencedObject_put_is_Send<'this>(this: &'this mut leasehold_fencing::FencedObject, content: impl std::convert::Into<bytes::Bytes> + Send) -> impl std::future::Future<Output = std::result::Result<(), leasehold_fencing::FenceError<object_store::Error>>> + Send { <leasehold_fencing::FencedObject>::put(this, content) }
fn fencing_FencedObject_is_Send(value: leasehold_fencing::FencedObject) -> impl std::marker::Send { value }
fn fencing_FencedObject_is_Sync(value: leasehold_fencing::FencedObject) -> impl std::marker::Sync { value }
fn fencing_FencedObject_is_Unpin(value: leasehold_fencing::FencedObject) -> impl std::marker::Unpin { value }
fn fencing_FencedObject_is_Debug(value: leasehold_fencing::FencedObject) -> impl std::fmt::Debug { value }
use leasehold_fencing::FencedStore as _;
fn fencing_FencedStore<This>(value: This) -> impl Sized + std::marker::Sync where This: leasehold_fencing::FencedStore { value }
fn fencing_FencedStore_Error<This>(value: <This as leasehold_fencing::FencedStore>::Error) -> impl Sized + std::error::Error + std::marker::Send + std::marker::Sync + 'static where This: leasehold_fencing::FencedStore { value }
fn fencing_FencedStore_Claim<This>(value: <This as leasehold_fencing::FencedStore>::Claim) -> impl Sized + std::marker::Send + std::marker::Sync where This: leasehold_fencing::FencedStore { value }
fn fencing_FencedStore_claim<'this, This>(this: &'this This, token: &leasehold_fencing::Token) -> impl std::future::Future<Output = std::result::Result<This::Claim, leasehold_fencing::FenceError<This::Error>>> + std::marker::Send where This: leasehold_fencing::FencedStore { <This as leasehold_fencing::FencedStore>::claim(this, token) }
fn fencing_FencedStore_claim_is_Send<'this, This>(this: &'this This, token: &leasehold_fencing::Token) -> impl std::future::Future<Output = std::result::Result<This::Claim, leasehold_fencing::FenceError<This::Error>>> + std::marker::Send + Send where This: leasehold_fencing::FencedStore { <This as leasehold_fencing::FencedStore>::claim(this, token) }
fn fencing_FencedStore_read<'this, This>(this: &'this This, claim: &This::Claim) -> impl std::future::Future<Output = std::result::Result<std::option::Option<std::vec::Vec<u8>>, leasehold_fencing::FenceError<This::Error>>> + std::marker::Send where This: leasehold_fencing::FencedStore { <This as leasehold_fencing::FencedStore>::read(this, claim) }
fn fencing_FencedStore_read_is_Send<'this, This>(this: &'this This, claim: &This::Claim) -> impl std::future::Future<Output = std::result::Result<std::option::Option<std::vec::Vec<u8>>, leasehold_fencing::FenceError<This::Error>>> + std::marker::Send + Send where This: leasehold_fencing::FencedStore { <This as leasehold_fencing::FencedStore>::read(this, claim) }
fn fencing_FencedStore_write<'this, This>(this: &'this This, claim: &This::Claim, value: &[u8]) -> impl std::future::Future<Output = std::result::Result<(), leasehold_fencing::FenceError<This::Error>>> + std::marker::Send where This: leasehold_fencing::FencedStore { <This as leasehold_fencing::FencedStore>::write(this, claim, value) }
fn fencing_FencedStore_write_is_Send<'this, This>(this: &'this This, claim: &This::Claim, value: &[u8]) -> impl std::future::Future<Output = std::result::Result<(), leasehold_fencing::FenceError<This::Error>>> + std::marker::Send + Send where This: leasehold_fencing::FencedStore { <This as leasehold_fencing::FencedStore>::write(this, claim, value) }
const _: () = { struct Implementor<Base, Error, Claim>(Base, fn() -> (Base, Error, Claim,)); impl<Base: std::marker::Sync, Error: std::error::Error + std::marker::Send + std::marker::Sync + 'static, Claim: std::marker::Send + std::marker::Sync> leasehold_fencing::FencedStore for Implementor<Base, Error, Claim> { type Error = Error; type Claim = Claim; fn claim(self: &Self, _: &leasehold_fencing::Token) -> impl std::future::Future<Output = std::result::Result<Self::Claim, leasehold_fencing::FenceError<Self::Error>>> + std::marker::Send { let future: std::pin::Pin<Box<dyn std::future::Future<Output = std::result::Result<Self::Claim, leasehold_fencing::FenceError<Self::Error>>> + std::marker::Send>> = loop {}; future } fn read(self: &Self, _: &Self::Claim) -> impl std::future::Future<Output = std::result::Result<std::option::Option<std::vec::Vec<u8>>, leasehold_fencing::FenceError<Self::Error>>> + std::marker::Send { let future: std::pin::Pin<Box<dyn std::future::Future<Output = std::result::Result<std::option::Option<std::vec::Vec<u8>>, leasehold_fencing::FenceError<Self::Error>>> + std::marker::Send>> = loop {}; future } fn write(self: &Self, _: &Self::Claim, _: &[u8]) -> impl std::future::Future<Output = std::result::Result<(), leasehold_fencing::FenceError<Self::Error>>> + std::marker::Send { let future: std::pin::Pin<Box<dyn std::future::Future<Output = std::result::Result<(), leasehold_fencing::FenceError<Self::Error>>> + std::marker::Send>> = loop {}; future } } };
fn fencing_FencedStore_is_FencedStore(value: leasehold_fencing::Memory<std::vec::Vec<u8>>) -> impl leasehold_fencing::FencedStore<Error = std::convert::Infallible, Claim = leasehold_fencing::MemoryClaim<std::vec::Vec<u8>>> { value }
use leasehold_fencing::FencedTx as _;
fn fencing_FencedTx<DB>(value: leasehold_fencing::FencedTx<DB>) -> leasehold_fencing::FencedTx<DB> where DB: leasehold_fencing::Dialect { value }
fn fencing_FencedTx_limit<'this>(this: &'this mut leasehold_fencing::FencedTx<sqlx::Postgres>, remaining: std::time::Duration) -> impl std::future::Future<Output = std::result::Result<(), sqlx::Error>> + Send { <leasehold_fencing::FencedTx<sqlx::Postgres>>::limit(this, remaining) }
fn fencing_FencedTx_claim<'this, DB>(this: &'this leasehold_fencing::FencedTx<DB>) -> (&'this leasehold_fencing::SqlClaim<DB>,) where DB: leasehold_fencing::Dialect { let exact = (<leasehold_fencing::FencedTx<DB>>::claim(this),); exact }
fn fencing_FencedTx_commit<DB>(this: leasehold_fencing::FencedTx<DB>) -> impl std::future::Future<Output = std::result::Result<(), sqlx::Error>> where DB: leasehold_fencing::Dialect { <leasehold_fencing::FencedTx<DB>>::commit(this) }
fn fencing_FencedTx_commit_is_Send<DB>(this: leasehold_fencing::FencedTx<DB>) -> impl std::future::Future<Output = std::result::Result<(), sqlx::Error>> + Send where DB: leasehold_fencing::Dialect { <leasehold_fencing::FencedTx<DB>>::commit(this) }
fn fencing_FencedTx_rollback<DB>(this: leasehold_fencing::FencedTx<DB>) -> impl std::future::Future<Output = std::result::Result<(), sqlx::Error>> where DB: leasehold_fencing::Dialect { <leasehold_fencing::FencedTx<DB>>::rollback(this) }
fn fencing_FencedTx_rollback_is_Send<DB>(this: leasehold_fencing::FencedTx<DB>) -> impl std::future::Future<Output = std::result::Result<(), sqlx::Error>> + Send where DB: leasehold_fencing::Dialect { <leasehold_fencing::FencedTx<DB>>::rollback(this) }
fn fencing_FencedTx_is_Send<DB>(value: leasehold_fencing::FencedTx<DB>) -> impl std::marker::Send where DB: leasehold_fencing::Dialect { value }
fn fencing_FencedTx_is_Sync<DB>(value: leasehold_fencing::FencedTx<DB>) -> impl std::marker::Sync where <DB as sqlx::Database>::Connection: std::marker::Sync, DB: leasehold_fencing::Dialect { value }
fn fencing_FencedTx_is_Unpin<DB>(value: leasehold_fencing::FencedTx<DB>) -> impl std::marker::Unpin where <DB as sqlx::Database>::Connection: std::marker::Unpin, DB: leasehold_fencing::Dialect { value }
fn fencing_FencedTx_is_Deref<DB>(value: leasehold_fencing::FencedTx<DB>) -> impl std::ops::Deref<Target = <DB as sqlx::Database>::Connection> where DB: leasehold_fencing::Dialect { value }
fn fencing_FencedTx_is_DerefMut<DB>(value: leasehold_fencing::FencedTx<DB>) -> impl std::ops::DerefMut where DB: leasehold_fencing::Dialect { value }
fn fencing_FencedTx_is_Debug<DB>(value: leasehold_fencing::FencedTx<DB>) -> impl std::fmt::Debug where DB: leasehold_fencing::Dialect { value }
use leasehold_fencing::Gate as _;
fn fencing_Gate(value: leasehold_fencing::Gate) -> leasehold_fencing::Gate { value }
fn fencing_Gate_new() -> (leasehold_fencing::Gate,) { let exact = (<leasehold_fencing::Gate>::new(),); exact }
fn fencing_Gate_from_marks<R>(marks: impl std::iter::IntoIterator<Item = (R, leasehold_fencing::Mark)>) -> (leasehold_fencing::Gate,) where R: std::convert::Into<std::sync::Arc<str>> { let exact = (<leasehold_fencing::Gate>::from_marks::<R>(marks),); exact }
fn fencing_Gate_admit<'this>(this: &'this leasehold_fencing::Gate, token: &leasehold_fencing::Token) -> (std::result::Result<leasehold_fencing::Verdict, leasehold_fencing::FenceError>,) { let exact = (<leasehold_fencing::Gate>::admit(this, token),); exact }
fn fencing_Gate_enter<'this>(this: &'this leasehold_fencing::Gate, token: &leasehold_fencing::Token) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::Passage<'this>, leasehold_fencing::FenceError>> + Send { <leasehold_fencing::Gate>::enter(this, token) }
fn fencing_Gate_mark<'this>(this: &'this leasehold_fencing::Gate, resource: &str) -> (std::option::Option<leasehold_fencing::Mark>,) { let exact = (<leasehold_fencing::Gate>::mark(this, resource),); exact }
fn fencing_Gate_marks<'this>(this: &'this leasehold_fencing::Gate) -> (std::vec::Vec<(std::sync::Arc<str>, leasehold_fencing::Mark)>,) { let exact = (<leasehold_fencing::Gate>::marks(this),); exact }
fn fencing_Gate_forget<'this>(this: &'this leasehold_fencing::Gate, resource: &str) -> (bool,) { let exact = (<leasehold_fencing::Gate>::forget(this, resource),); exact }
fn fencing_Gate_is_Send(value: leasehold_fencing::Gate) -> impl std::marker::Send { value }
fn fencing_Gate_is_Sync(value: leasehold_fencing::Gate) -> impl std::marker::Sync { value }
fn fencing_Gate_is_Unpin(value: leasehold_fencing::Gate) -> impl std::marker::Unpin { value }
fn fencing_Gate_is_UnwindSafe(value: leasehold_fencing::Gate) -> impl std::panic::UnwindSafe { value }
fn fencing_Gate_is_RefUnwindSafe(value: leasehold_fencing::Gate) -> impl std::panic::RefUnwindSafe { value }
fn fencing_Gate_is_Default(value: leasehold_fencing::Gate) -> impl std::default::Default { value }
fn fencing_Gate_is_Debug(value: leasehold_fencing::Gate) -> impl std::fmt::Debug { value }
use leasehold_fencing::Holding as _;
fn fencing_Holding(value: &dyn leasehold_fencing::Holding) {  }
fn fencing_Holding_token<'this, This>(this: &'this This) -> (leasehold_fencing::Token,) where This: leasehold_fencing::Holding { let exact = (<This as leasehold_fencing::Holding>::token(this),); exact }
fn fencing_Holding_remaining<'this, This>(this: &'this This) -> (std::time::Duration,) where This: leasehold_fencing::Holding { let exact = (<This as leasehold_fencing::Holding>::remaining(this),); exact }
const _: () = { struct Implementor<Base>(Base, fn() -> (Base,)); impl<Base: > leasehold_fencing::Holding for Implementor<Base> { fn token(self: &Self) -> leasehold_fencing::Token { loop {} } fn remaining(self: &Self) -> std::time::Duration { loop {} } } };
fn fencing_Holding_is_Holding<'any, H>(value: &'any H) -> impl leasehold_fencing::Holding where H: leasehold_fencing::Holding + ?std::marker::Sized { value }
fn fencing_Holding_is_Holding_2<H>(value: std::sync::Arc<H>) -> impl leasehold_fencing::Holding where H: leasehold_fencing::Holding + ?std::marker::Sized { value }
use leasehold_fencing::Isolation as _;
fn fencing_Isolation(value: leasehold_fencing::Isolation) -> leasehold_fencing::Isolation { value }
fn fencing_Isolation_2() -> leasehold_fencing::Isolation { leasehold_fencing::Isolation::Inherited }
fn fencing_Isolation_3() -> leasehold_fencing::Isolation { leasehold_fencing::Isolation::ReadCommitted }
fn fencing_Isolation_4() -> leasehold_fencing::Isolation { leasehold_fencing::Isolation::RepeatableRead }
fn fencing_Isolation_5() -> leasehold_fencing::Isolation { leasehold_fencing::Isolation::Serializable }
fn fencing_Isolation_is_Send(value: leasehold_fencing::Isolation) -> impl std::marker::Send { value }
fn fencing_Isolation_is_Sync(value: leasehold_fencing::Isolation) -> impl std::marker::Sync { value }
fn fencing_Isolation_is_Unpin(value: leasehold_fencing::Isolation) -> impl std::marker::Unpin { value }
fn fencing_Isolation_is_UnwindSafe(value: leasehold_fencing::Isolation) -> impl std::panic::UnwindSafe { value }
fn fencing_Isolation_is_RefUnwindSafe(value: leasehold_fencing::Isolation) -> impl std::panic::RefUnwindSafe { value }
fn fencing_Isolation_is_Debug(value: leasehold_fencing::Isolation) -> impl std::fmt::Debug { value }
fn fencing_Isolation_is_Clone(value: leasehold_fencing::Isolation) -> impl std::clone::Clone { value }
fn fencing_Isolation_is_Copy(value: leasehold_fencing::Isolation) -> impl std::marker::Copy { value }
fn fencing_Isolation_is_PartialEq(value: leasehold_fencing::Isolation) -> impl std::cmp::PartialEq { value }
fn fencing_Isolation_is_Eq(value: leasehold_fencing::Isolation) -> impl std::cmp::Eq { value }
fn fencing_Isolation_is_Hash(value: leasehold_fencing::Isolation) -> impl std::hash::Hash { value }
fn fencing_Isolation_is_Default(value: leasehold_fencing::Isolation) -> impl std::default::Default { value }
use leasehold_fencing::IssueError as _;
fn fencing_IssueError(value: leasehold_fencing::IssueError) -> leasehold_fencing::IssueError { value }
fn fencing_IssueError_2(value: leasehold_fencing::IssueError) -> (std::string::String,) { let leasehold_fencing::IssueError::BadResource { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_IssueError_3(field0: std::string::String) -> leasehold_fencing::IssueError { leasehold_fencing::IssueError::BadResource(field0) }
fn fencing_IssueError_4(value: leasehold_fencing::IssueError) -> (std::string::String,) { let leasehold_fencing::IssueError::BrokenCounter { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_IssueError_5(field0: std::string::String) -> leasehold_fencing::IssueError { leasehold_fencing::IssueError::BrokenCounter(field0) }
fn fencing_IssueError_6(value: leasehold_fencing::IssueError) -> (u64,) { let leasehold_fencing::IssueError::AbsurdMark { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_IssueError_7(field0: u64) -> leasehold_fencing::IssueError { leasehold_fencing::IssueError::AbsurdMark(field0) }
fn fencing_IssueError_8(value: leasehold_fencing::IssueError) -> (leasehold_fencing::MalformedToken,) { let leasehold_fencing::IssueError::Malformed { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_IssueError_9(field0: leasehold_fencing::MalformedToken) -> leasehold_fencing::IssueError { leasehold_fencing::IssueError::Malformed(field0) }
fn fencing_IssueError_10(value: leasehold_fencing::IssueError) -> (fred::error::Error,) { let leasehold_fencing::IssueError::Server { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_IssueError_11(field0: fred::error::Error) -> leasehold_fencing::IssueError { leasehold_fencing::IssueError::Server(field0) }
fn fencing_IssueError_is_Send(value: leasehold_fencing::IssueError) -> impl std::marker::Send { value }
fn fencing_IssueError_is_Sync(value: leasehold_fencing::IssueError) -> impl std::marker::Sync { value }
fn fencing_IssueError_is_Unpin(value: leasehold_fencing::IssueError) -> impl std::marker::Unpin { value }
fn fencing_IssueError_is_UnwindSafe(value: leasehold_fencing::IssueError) -> impl std::panic::UnwindSafe { value }
fn fencing_IssueError_is_RefUnwindSafe(value: leasehold_fencing::IssueError) -> impl std::panic::RefUnwindSafe { value }
fn fencing_IssueError_is_Debug(value: leasehold_fencing::IssueError) -> impl std::fmt::Debug { value }
fn fencing_IssueError_is_Error(value: leasehold_fencing::IssueError) -> impl std::error::Error { value }
fn fencing_IssueError_is_Display(value: leasehold_fencing::IssueError) -> impl std::fmt::Display { value }
fn fencing_IssueError_is_From(value: leasehold_fencing::IssueError) -> impl std::convert::From<leasehold_fencing::MalformedToken> { value }
use leasehold_fencing::Issuer as _;
fn fencing_Issuer(value: leasehold_fencing::Issuer) -> leasehold_fencing::Issuer { value }
fn fencing_Issuer_new(client: fred::clients::Client) -> (leasehold_fencing::Issuer,) { let exact = (<leasehold_fencing::Issuer>::new(client),); exact }
fn fencing_Issuer_plain(this: leasehold_fencing::Issuer) -> (leasehold_fencing::Issuer,) { let exact = (<leasehold_fencing::Issuer>::plain(this),); exact }
fn fencing_Issuer_keep_counters(this: leasehold_fencing::Issuer, keep: std::time::Duration) -> (leasehold_fencing::Issuer,) { let exact = (<leasehold_fencing::Issuer>::keep_counters(this, keep),); exact }
fn fencing_Issuer_timeout(this: leasehold_fencing::Issuer, timeout: std::time::Duration) -> (leasehold_fencing::Issuer,) { let exact = (<leasehold_fencing::Issuer>::timeout(this, timeout),); exact }
fn fencing_Issuer_issue<'this>(this: &'this leasehold_fencing::Issuer, resource: impl std::convert::Into<std::sync::Arc<str>>, holder: [u8; 16]) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::Token, leasehold_fencing::IssueError>> { <leasehold_fencing::Issuer>::issue(this, resource, holder) }
fn fencing_Issuer_issue_is_Send<'this>(this: &'this leasehold_fencing::Issuer, resource: impl std::convert::Into<std::sync::Arc<str>> + Send, holder: [u8; 16]) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::Token, leasehold_fencing::IssueError>> + Send { <leasehold_fencing::Issuer>::issue(this, resource, holder) }
fn fencing_Issuer_raise<'this>(this: &'this leasehold_fencing::Issuer, resource: &str, at_least: u64) -> impl std::future::Future<Output = std::result::Result<u64, leasehold_fencing::IssueError>> + Send { <leasehold_fencing::Issuer>::raise(this, resource, at_least) }
fn fencing_Issuer_current<'this>(this: &'this leasehold_fencing::Issuer, resource: &str) -> impl std::future::Future<Output = std::result::Result<std::option::Option<u64>, leasehold_fencing::IssueError>> + Send { <leasehold_fencing::Issuer>::current(this, resource) }
fn fencing_Issuer_is_Send(value: leasehold_fencing::Issuer) -> impl std::marker::Send { value }
fn fencing_Issuer_is_Sync(value: leasehold_fencing::Issuer) -> impl std::marker::Sync { value }
fn fencing_Issuer_is_Unpin(value: leasehold_fencing::Issuer) -> impl std::marker::Unpin { value }
fn fencing_Issuer_is_Clone(value: leasehold_fencing::Issuer) -> impl std::clone::Clone { value }
fn fencing_Issuer_is_Reissue(value: leasehold_fencing::Issuer) -> impl leasehold_fencing::Reissue<Error = leasehold_fencing::IssueError> { value }
fn fencing_Issuer_is_Debug(value: leasehold_fencing::Issuer) -> impl std::fmt::Debug { value }
use leasehold_fencing::MalformedToken as _;
fn fencing_MalformedToken(value: leasehold_fencing::MalformedToken) -> leasehold_fencing::MalformedToken { value }
fn fencing_MalformedToken_2() -> leasehold_fencing::MalformedToken { leasehold_fencing::MalformedToken::EmptyResource }
fn fencing_MalformedToken_3(value: leasehold_fencing::MalformedToken) -> (u64,) { let leasehold_fencing::MalformedToken::SequenceTooLarge { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_MalformedToken_4(field0: u64) -> leasehold_fencing::MalformedToken { leasehold_fencing::MalformedToken::SequenceTooLarge(field0) }
fn fencing_MalformedToken_5() -> leasehold_fencing::MalformedToken { leasehold_fencing::MalformedToken::MissingSequence }
fn fencing_MalformedToken_6() -> leasehold_fencing::MalformedToken { leasehold_fencing::MalformedToken::MissingHolder }
fn fencing_MalformedToken_7() -> leasehold_fencing::MalformedToken { leasehold_fencing::MalformedToken::InvalidSequence }
fn fencing_MalformedToken_8() -> leasehold_fencing::MalformedToken { leasehold_fencing::MalformedToken::InvalidHolder }
fn fencing_MalformedToken_9(value: leasehold_fencing::MalformedToken) -> (usize,) { let leasehold_fencing::MalformedToken::UnencodedByte { position: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_MalformedToken_10(position: usize) -> leasehold_fencing::MalformedToken { leasehold_fencing::MalformedToken::UnencodedByte { position } }
fn fencing_MalformedToken_11(value: leasehold_fencing::MalformedToken) -> (usize,) { let leasehold_fencing::MalformedToken::InvalidEscape { position: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_MalformedToken_12(position: usize) -> leasehold_fencing::MalformedToken { leasehold_fencing::MalformedToken::InvalidEscape { position } }
fn fencing_MalformedToken_13() -> leasehold_fencing::MalformedToken { leasehold_fencing::MalformedToken::NotText }
fn fencing_MalformedToken_14() -> leasehold_fencing::MalformedToken { leasehold_fencing::MalformedToken::ResourceNotUtf8 }
fn fencing_MalformedToken_is_Send(value: leasehold_fencing::MalformedToken) -> impl std::marker::Send { value }
fn fencing_MalformedToken_is_Sync(value: leasehold_fencing::MalformedToken) -> impl std::marker::Sync { value }
fn fencing_MalformedToken_is_Unpin(value: leasehold_fencing::MalformedToken) -> impl std::marker::Unpin { value }
fn fencing_MalformedToken_is_UnwindSafe(value: leasehold_fencing::MalformedToken) -> impl std::panic::UnwindSafe { value }
fn fencing_MalformedToken_is_RefUnwindSafe(value: leasehold_fencing::MalformedToken) -> impl std::panic::RefUnwindSafe { value }
fn fencing_MalformedToken_is_From(value: leasehold_fencing::http::HeaderError) -> impl std::convert::From<leasehold_fencing::MalformedToken> { value }
fn fencing_MalformedToken_is_Debug(value: leasehold_fencing::MalformedToken) -> impl std::fmt::Debug { value }
fn fencing_MalformedToken_is_Clone(value: leasehold_fencing::MalformedToken) -> impl std::clone::Clone { value }
fn fencing_MalformedToken_is_PartialEq(value: leasehold_fencing::MalformedToken) -> impl std::cmp::PartialEq { value }
fn fencing_MalformedToken_is_Eq(value: leasehold_fencing::MalformedToken) -> impl std::cmp::Eq { value }
fn fencing_MalformedToken_is_Error(value: leasehold_fencing::MalformedToken) -> impl std::error::Error { value }
fn fencing_MalformedToken_is_Display(value: leasehold_fencing::MalformedToken) -> impl std::fmt::Display { value }
use leasehold_fencing::Mark as _;
fn fencing_Mark(value: leasehold_fencing::Mark) -> leasehold_fencing::Mark { value }
const fn fencing_Mark_new(sequence: u64, holder: [u8; 16]) -> (leasehold_fencing::Mark,) { let exact = (<leasehold_fencing::Mark>::new(sequence, holder),); exact }
const fn fencing_Mark_sequence(this: leasehold_fencing::Mark) -> (u64,) { let exact = (<leasehold_fencing::Mark>::sequence(this),); exact }
const fn fencing_Mark_holder(this: leasehold_fencing::Mark) -> ([u8; 16],) { let exact = (<leasehold_fencing::Mark>::holder(this),); exact }
fn fencing_Mark_is_Send(value: leasehold_fencing::Mark) -> impl std::marker::Send { value }
fn fencing_Mark_is_Sync(value: leasehold_fencing::Mark) -> impl std::marker::Sync { value }
fn fencing_Mark_is_Unpin(value: leasehold_fencing::Mark) -> impl std::marker::Unpin { value }
fn fencing_Mark_is_UnwindSafe(value: leasehold_fencing::Mark) -> impl std::panic::UnwindSafe { value }
fn fencing_Mark_is_RefUnwindSafe(value: leasehold_fencing::Mark) -> impl std::panic::RefUnwindSafe { value }
fn fencing_Mark_is_Debug(value: leasehold_fencing::Mark) -> impl std::fmt::Debug { value }
fn fencing_Mark_is_Clone(value: leasehold_fencing::Mark) -> impl std::clone::Clone { value }
fn fencing_Mark_is_Copy(value: leasehold_fencing::Mark) -> impl std::marker::Copy { value }
fn fencing_Mark_is_PartialEq(value: leasehold_fencing::Mark) -> impl std::cmp::PartialEq { value }
fn fencing_Mark_is_Eq(value: leasehold_fencing::Mark) -> impl std::cmp::Eq { value }
fn fencing_Mark_is_Hash(value: leasehold_fencing::Mark) -> impl std::hash::Hash { value }
fn fencing_Mark_is_From<'any>(value: leasehold_fencing::Mark) -> impl std::convert::From<&'any leasehold_fencing::Token> { value }
fn fencing_Mark_is_From_2(value: leasehold_fencing::Mark) -> impl std::convert::From<(u64, [u8; 16])> { value }
use leasehold_fencing::Memory as _;
fn fencing_Memory<T>(value: leasehold_fencing::Memory<T>) -> leasehold_fencing::Memory<T> { value }
fn fencing_Memory_new<T>() -> (leasehold_fencing::Memory<T>,) { let exact = (<leasehold_fencing::Memory<T>>::new(),); exact }
fn fencing_Memory_claim<'this, T>(this: &'this leasehold_fencing::Memory<T>, token: &leasehold_fencing::Token) -> (std::result::Result<leasehold_fencing::MemoryClaim<T>, leasehold_fencing::FenceError>,) { let exact = (<leasehold_fencing::Memory<T>>::claim(this, token),); exact }
fn fencing_Memory_is_Send<T>(value: leasehold_fencing::Memory<T>) -> impl std::marker::Send where T: std::marker::Send { value }
fn fencing_Memory_is_Sync<T>(value: leasehold_fencing::Memory<T>) -> impl std::marker::Sync where T: std::marker::Send { value }
fn fencing_Memory_is_Unpin<T>(value: leasehold_fencing::Memory<T>) -> impl std::marker::Unpin { value }
fn fencing_Memory_is_UnwindSafe<T>(value: leasehold_fencing::Memory<T>) -> impl std::panic::UnwindSafe { value }
fn fencing_Memory_is_RefUnwindSafe<T>(value: leasehold_fencing::Memory<T>) -> impl std::panic::RefUnwindSafe { value }
fn fencing_Memory_is_Clone<T>(value: leasehold_fencing::Memory<T>) -> impl std::clone::Clone { value }
fn fencing_Memory_is_Default<T>(value: leasehold_fencing::Memory<T>) -> impl std::default::Default { value }
fn fencing_Memory_is_Debug<T>(value: leasehold_fencing::Memory<T>) -> impl std::fmt::Debug { value }
use leasehold_fencing::MemoryClaim as _;
fn fencing_MemoryClaim<T>(value: leasehold_fencing::MemoryClaim<T>) -> leasehold_fencing::MemoryClaim<T> { value }
fn fencing_MemoryClaim_update<'this, T, R>(this: &'this leasehold_fencing::MemoryClaim<T>, change: impl std::ops::FnOnce(&mut std::option::Option<T>) -> R) -> (std::result::Result<R, leasehold_fencing::FenceError>,) { let exact = (<leasehold_fencing::MemoryClaim<T>>::update::<R>(this, change),); exact }
fn fencing_MemoryClaim_read<'this, T>(this: &'this leasehold_fencing::MemoryClaim<T>) -> (std::result::Result<std::option::Option<T>, leasehold_fencing::FenceError>,) where T: std::clone::Clone { let exact = (<leasehold_fencing::MemoryClaim<T>>::read(this),); exact }
fn fencing_MemoryClaim_is_Send<T>(value: leasehold_fencing::MemoryClaim<T>) -> impl std::marker::Send where T: std::marker::Send { value }
fn fencing_MemoryClaim_is_Sync<T>(value: leasehold_fencing::MemoryClaim<T>) -> impl std::marker::Sync where T: std::marker::Send { value }
fn fencing_MemoryClaim_is_Unpin<T>(value: leasehold_fencing::MemoryClaim<T>) -> impl std::marker::Unpin { value }
fn fencing_MemoryClaim_is_UnwindSafe<T>(value: leasehold_fencing::MemoryClaim<T>) -> impl std::panic::UnwindSafe { value }
fn fencing_MemoryClaim_is_RefUnwindSafe<T>(value: leasehold_fencing::MemoryClaim<T>) -> impl std::panic::RefUnwindSafe { value }
fn fencing_MemoryClaim_is_Debug<T>(value: leasehold_fencing::MemoryClaim<T>) -> impl std::fmt::Debug { value }
use leasehold_fencing::MySqlFence as _;
fn fencing_MySqlFence(value: leasehold_fencing::MySqlFence) -> leasehold_fencing::SqlFence<sqlx::MySql> { value }
use leasehold_fencing::MySqlRowFence as _;
fn fencing_MySqlRowFence(value: leasehold_fencing::MySqlRowFence) -> leasehold_fencing::RowFence<sqlx::MySql> { value }
use leasehold_fencing::ObjectFence as _;
fn fencing_ObjectFence(value: leasehold_fencing::ObjectFence) -> leasehold_fencing::ObjectFence { value }
fn fencing_ObjectFence_new(store: std::sync::Arc<dyn object_store::ObjectStore>, scope: impl std::convert::Into<std::sync::Arc<str>>) -> (leasehold_fencing::ObjectFence,) { let exact = (<leasehold_fencing::ObjectFence>::new(store, scope),); exact }
fn fencing_ObjectFence_claim<'this>(this: &'this leasehold_fencing::ObjectFence, token: &leasehold_fencing::Token, path: &object_store::path::Path) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::FencedObject, leasehold_fencing::FenceError<object_store::Error>>> + Send { <leasehold_fencing::ObjectFence>::claim(this, token, path) }
fn fencing_ObjectFence_is_Send(value: leasehold_fencing::ObjectFence) -> impl std::marker::Send { value }
fn fencing_ObjectFence_is_Sync(value: leasehold_fencing::ObjectFence) -> impl std::marker::Sync { value }
fn fencing_ObjectFence_is_Unpin(value: leasehold_fencing::ObjectFence) -> impl std::marker::Unpin { value }
fn fencing_ObjectFence_is_Clone(value: leasehold_fencing::ObjectFence) -> impl std::clone::Clone { value }
fn fencing_ObjectFence_is_Debug(value: leasehold_fencing::ObjectFence) -> impl std::fmt::Debug { value }
use leasehold_fencing::Passage as _;
fn fencing_Passage<'a>(value: leasehold_fencing::Passage<'a>) -> leasehold_fencing::Passage<'a> { value }
fn fencing_Passage_token<'this>(this: &'this leasehold_fencing::Passage<'_>) -> (&'this leasehold_fencing::Token,) { let exact = (<leasehold_fencing::Passage<'_>>::token(this),); exact }
fn fencing_Passage_is_Send<'a>(value: leasehold_fencing::Passage<'a>) -> impl std::marker::Send { value }
fn fencing_Passage_is_Sync<'a>(value: leasehold_fencing::Passage<'a>) -> impl std::marker::Sync { value }
fn fencing_Passage_is_Unpin<'a>(value: leasehold_fencing::Passage<'a>) -> impl std::marker::Unpin { value }
fn fencing_Passage_is_UnwindSafe<'a>(value: leasehold_fencing::Passage<'a>) -> impl std::panic::UnwindSafe { value }
fn fencing_Passage_is_RefUnwindSafe<'a>(value: leasehold_fencing::Passage<'a>) -> impl std::panic::RefUnwindSafe { value }
fn fencing_Passage_is_Debug<'a>(value: leasehold_fencing::Passage<'a>) -> impl std::fmt::Debug { value }
use leasehold_fencing::PgFence as _;
fn fencing_PgFence(value: leasehold_fencing::PgFence) -> leasehold_fencing::SqlFence<sqlx::Postgres> { value }
use leasehold_fencing::PgRowFence as _;
fn fencing_PgRowFence(value: leasehold_fencing::PgRowFence) -> leasehold_fencing::RowFence<sqlx::Postgres> { value }
use leasehold_fencing::RedisClaim as _;
fn fencing_RedisClaim(value: leasehold_fencing::RedisClaim) -> leasehold_fencing::RedisClaim { value }
fn fencing_RedisClaim_token<'this>(this: &'this leasehold_fencing::RedisClaim) -> (&'this leasehold_fencing::Token,) { let exact = (<leasehold_fencing::RedisClaim>::token(this),); exact }
fn fencing_RedisClaim_call<'this>(this: &'this leasehold_fencing::RedisClaim, command: leasehold_fencing::FencedCommand) -> impl std::future::Future<Output = std::result::Result<fred::types::Value, leasehold_fencing::FenceError<fred::error::Error>>> + Send { <leasehold_fencing::RedisClaim>::call(this, command) }
fn fencing_RedisClaim_is_Send(value: leasehold_fencing::RedisClaim) -> impl std::marker::Send { value }
fn fencing_RedisClaim_is_Sync(value: leasehold_fencing::RedisClaim) -> impl std::marker::Sync { value }
fn fencing_RedisClaim_is_Unpin(value: leasehold_fencing::RedisClaim) -> impl std::marker::Unpin { value }
fn fencing_RedisClaim_is_Clone(value: leasehold_fencing::RedisClaim) -> impl std::clone::Clone { value }
fn fencing_RedisClaim_is_Debug(value: leasehold_fencing::RedisClaim) -> impl std::fmt::Debug { value }
use leasehold_fencing::RedisFence as _;
fn fencing_RedisFence(value: leasehold_fencing::RedisFence) -> leasehold_fencing::RedisFence { value }
fn fencing_RedisFence_new(client: fred::clients::Client, scope: impl std::convert::Into<std::sync::Arc<str>>) -> (leasehold_fencing::RedisFence,) { let exact = (<leasehold_fencing::RedisFence>::new(client, scope),); exact }
fn fencing_RedisFence_timeout(this: leasehold_fencing::RedisFence, timeout: std::time::Duration) -> (leasehold_fencing::RedisFence,) { let exact = (<leasehold_fencing::RedisFence>::timeout(this, timeout),); exact }
fn fencing_RedisFence_keep_marks(this: leasehold_fencing::RedisFence, keep: std::time::Duration) -> (leasehold_fencing::RedisFence,) { let exact = (<leasehold_fencing::RedisFence>::keep_marks(this, keep),); exact }
fn fencing_RedisFence_claim<'this>(this: &'this leasehold_fencing::RedisFence, token: &leasehold_fencing::Token, mark: impl std::convert::AsRef<[u8]>) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::RedisClaim, leasehold_fencing::FenceError<fred::error::Error>>> { <leasehold_fencing::RedisFence>::claim(this, token, mark) }
fn fencing_RedisFence_claim_is_Send<'this>(this: &'this leasehold_fencing::RedisFence, token: &leasehold_fencing::Token, mark: impl std::convert::AsRef<[u8]> + Send) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::RedisClaim, leasehold_fencing::FenceError<fred::error::Error>>> + Send { <leasehold_fencing::RedisFence>::claim(this, token, mark) }
fn fencing_RedisFence_claim_and_call<'this>(this: &'this leasehold_fencing::RedisFence, token: &leasehold_fencing::Token, mark: impl std::convert::AsRef<[u8]>, command: leasehold_fencing::FencedCommand) -> impl std::future::Future<Output = std::result::Result<(leasehold_fencing::RedisClaim, fred::types::Value), leasehold_fencing::FenceError<fred::error::Error>>> { <leasehold_fencing::RedisFence>::claim_and_call(this, token, mark, command) }
fn fencing_RedisFence_claim_and_call_is_Send<'this>(this: &'this leasehold_fencing::RedisFence, token: &leasehold_fencing::Token, mark: impl std::convert::AsRef<[u8]> + Send, command: leasehold_fencing::FencedCommand) -> impl std::future::Future<Output = std::result::Result<(leasehold_fencing::RedisClaim, fred::types::Value), leasehold_fencing::FenceError<fred::error::Error>>> + Send { <leasehold_fencing::RedisFence>::claim_and_call(this, token, mark, command) }
fn fencing_RedisFence_is_Send(value: leasehold_fencing::RedisFence) -> impl std::marker::Send { value }
fn fencing_RedisFence_is_Sync(value: leasehold_fencing::RedisFence) -> impl std::marker::Sync { value }
fn fencing_RedisFence_is_Unpin(value: leasehold_fencing::RedisFence) -> impl std::marker::Unpin { value }
fn fencing_RedisFence_is_Clone(value: leasehold_fencing::RedisFence) -> impl std::clone::Clone { value }
fn fencing_RedisFence_is_Debug(value: leasehold_fencing::RedisFence) -> impl std::fmt::Debug { value }
use leasehold_fencing::Reissue as _;
fn fencing_Reissue_Error<This>(value: <This as leasehold_fencing::Reissue>::Error) -> impl Sized where This: leasehold_fencing::Reissue { value }
fn fencing_Reissue_reissue<'this, This>(this: &'this This, refused: &leasehold_fencing::Token, past: leasehold_fencing::Mark) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::Token, This::Error>> + std::marker::Send where This: leasehold_fencing::Reissue { <This as leasehold_fencing::Reissue>::reissue(this, refused, past) }
fn fencing_Reissue_reissue_is_Send<'this, This>(this: &'this This, refused: &leasehold_fencing::Token, past: leasehold_fencing::Mark) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::Token, This::Error>> + std::marker::Send + Send where This: leasehold_fencing::Reissue { <This as leasehold_fencing::Reissue>::reissue(this, refused, past) }
const _: () = { struct Implementor<Base, Error>(Base, fn() -> (Base, Error,)); impl<Base: , Error: > leasehold_fencing::Reissue for Implementor<Base, Error> { type Error = Error; fn reissue(self: &Self, _: &leasehold_fencing::Token, _: leasehold_fencing::Mark) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::Token, Self::Error>> + std::marker::Send { let future: std::pin::Pin<Box<dyn std::future::Future<Output = std::result::Result<leasehold_fencing::Token, Self::Error>> + std::marker::Send>> = loop {}; future } } };
use leasehold_fencing::RepairError as _;
fn fencing_RepairError<E, R>(value: leasehold_fencing::RepairError<E, R>) -> leasehold_fencing::RepairError<E, R> { value }
fn fencing_RepairError_2<E, R>(value: leasehold_fencing::RepairError<E, R>) -> (leasehold_fencing::FenceError<E>,) { let leasehold_fencing::RepairError::Claim { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_RepairError_3<E, R>(field0: leasehold_fencing::FenceError<E>) -> leasehold_fencing::RepairError<E, R> { leasehold_fencing::RepairError::Claim(field0) }
fn fencing_RepairError_4<E, R>(value: leasehold_fencing::RepairError<E, R>) -> (R,) { let leasehold_fencing::RepairError::Reissue { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_RepairError_5<E, R>(field0: R) -> leasehold_fencing::RepairError<E, R> { leasehold_fencing::RepairError::Reissue(field0) }
fn fencing_RepairError_is_Send<E, R>(value: leasehold_fencing::RepairError<E, R>) -> impl std::marker::Send where R: std::marker::Send, E: std::marker::Send { value }
fn fencing_RepairError_is_Sync<E, R>(value: leasehold_fencing::RepairError<E, R>) -> impl std::marker::Sync where R: std::marker::Sync, E: std::marker::Sync { value }
fn fencing_RepairError_is_Unpin<E, R>(value: leasehold_fencing::RepairError<E, R>) -> impl std::marker::Unpin where R: std::marker::Unpin, E: std::marker::Unpin { value }
fn fencing_RepairError_is_UnwindSafe<E, R>(value: leasehold_fencing::RepairError<E, R>) -> impl std::panic::UnwindSafe where R: std::panic::UnwindSafe, E: std::panic::UnwindSafe { value }
fn fencing_RepairError_is_RefUnwindSafe<E, R>(value: leasehold_fencing::RepairError<E, R>) -> impl std::panic::RefUnwindSafe where R: std::panic::RefUnwindSafe, E: std::panic::RefUnwindSafe { value }
fn fencing_RepairError_is_Debug<E, R>(value: leasehold_fencing::RepairError<E, R>) -> impl std::fmt::Debug where E: std::fmt::Debug, R: std::fmt::Debug { value }
fn fencing_RepairError_is_Error<E, R>(value: leasehold_fencing::RepairError<E, R>) -> impl std::error::Error where leasehold_fencing::RepairError<E, R>: std::fmt::Debug + std::fmt::Display { value }
fn fencing_RepairError_is_Display<E, R>(value: leasehold_fencing::RepairError<E, R>) -> impl std::fmt::Display where leasehold_fencing::FenceError<E>: std::fmt::Display, R: std::fmt::Display { value }
use leasehold_fencing::RowClaim as _;
fn fencing_RowClaim<DB, K>(value: leasehold_fencing::RowClaim<DB, K>) -> leasehold_fencing::RowClaim<DB, K> where DB: leasehold_fencing::Dialect { value }
fn fencing_RowClaim_token<'this, DB, K>(this: &'this leasehold_fencing::RowClaim<DB, K>) -> (&'this leasehold_fencing::Token,) where DB: leasehold_fencing::Dialect, K: std::clone::Clone { let exact = (<leasehold_fencing::RowClaim<DB, K>>::token(this),); exact }
fn fencing_RowClaim_set<'this, DB, K>(this: &'this leasehold_fencing::RowClaim<DB, K>, assignments: &'static str) -> (leasehold_fencing::RowUpdate<DB, K>,) where DB: leasehold_fencing::Dialect, K: std::clone::Clone { let exact = (<leasehold_fencing::RowClaim<DB, K>>::set(this, assignments),); exact }
fn fencing_RowClaim_is_Send<DB, K>(value: leasehold_fencing::RowClaim<DB, K>) -> impl std::marker::Send where K: std::marker::Send, DB: leasehold_fencing::Dialect { value }
fn fencing_RowClaim_is_Sync<DB, K>(value: leasehold_fencing::RowClaim<DB, K>) -> impl std::marker::Sync where K: std::marker::Sync, DB: leasehold_fencing::Dialect { value }
fn fencing_RowClaim_is_Unpin<DB, K>(value: leasehold_fencing::RowClaim<DB, K>) -> impl std::marker::Unpin where K: std::marker::Unpin, DB: leasehold_fencing::Dialect { value }
fn fencing_RowClaim_is_UnwindSafe<DB, K>(value: leasehold_fencing::RowClaim<DB, K>) -> impl std::panic::UnwindSafe where K: std::panic::UnwindSafe, DB: leasehold_fencing::Dialect { value }
fn fencing_RowClaim_is_RefUnwindSafe<DB, K>(value: leasehold_fencing::RowClaim<DB, K>) -> impl std::panic::RefUnwindSafe where K: std::panic::RefUnwindSafe, DB: leasehold_fencing::Dialect { value }
fn fencing_RowClaim_is_Debug<DB, K>(value: leasehold_fencing::RowClaim<DB, K>) -> impl std::fmt::Debug where DB: leasehold_fencing::Dialect, K: std::fmt::Debug { value }
use leasehold_fencing::RowFence as _;
fn fencing_RowFence<DB>(value: leasehold_fencing::RowFence<DB>) -> leasehold_fencing::RowFence<DB> where DB: leasehold_fencing::Dialect { value }
fn fencing_RowFence_new<DB>(scope: impl std::convert::Into<std::sync::Arc<str>>, table: &'static str, key: &'static str) -> (leasehold_fencing::RowFence<DB>,) where DB: leasehold_fencing::Dialect { let exact = (<leasehold_fencing::RowFence<DB>>::new(scope, table, key),); exact }
fn fencing_RowFence_migration<'this, DB>(this: &'this leasehold_fencing::RowFence<DB>) -> ([std::string::String; 2],) where DB: leasehold_fencing::Dialect { let exact = (<leasehold_fencing::RowFence<DB>>::migration(this),); exact }
fn fencing_RowFence_claim<'this, DB, K>(this: &'this leasehold_fencing::RowFence<DB>, connection: &mut DB::Connection, token: &leasehold_fencing::Token, key: K) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::RowClaim<DB, K>, leasehold_fencing::FenceError<sqlx::Error>>> where DB: leasehold_fencing::Dialect, K: for<'q> sqlx::Encode<'q, DB> + sqlx::Type<DB> + std::clone::Clone + std::marker::Send + std::marker::Sync { <leasehold_fencing::RowFence<DB>>::claim::<K>(this, connection, token, key) }
fn fencing_RowFence_claim_is_Send<'this, DB, K>(this: &'this leasehold_fencing::RowFence<DB>, connection: &mut DB::Connection, token: &leasehold_fencing::Token, key: K) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::RowClaim<DB, K>, leasehold_fencing::FenceError<sqlx::Error>>> + Send where DB: leasehold_fencing::Dialect, K: for<'q> sqlx::Encode<'q, DB> + sqlx::Type<DB> + std::clone::Clone + std::marker::Send + std::marker::Sync { <leasehold_fencing::RowFence<DB>>::claim::<K>(this, connection, token, key) }
fn fencing_RowFence_claim_and_read<'this, DB, K, T>(this: &'this leasehold_fencing::RowFence<DB>, connection: &mut DB::Connection, token: &leasehold_fencing::Token, key: K, columns: &'static str) -> impl std::future::Future<Output = std::result::Result<(leasehold_fencing::RowClaim<DB, K>, T), leasehold_fencing::FenceError<sqlx::Error>>> where DB: leasehold_fencing::Dialect, K: for<'q> sqlx::Encode<'q, DB> + sqlx::Type<DB> + std::clone::Clone + std::marker::Send + std::marker::Sync, T: for<'r> sqlx::FromRow<'r, DB::Row> { <leasehold_fencing::RowFence<DB>>::claim_and_read::<K, T>(this, connection, token, key, columns) }
fn fencing_RowFence_claim_and_read_is_Send<'this, DB, K, T>(this: &'this leasehold_fencing::RowFence<DB>, connection: &mut DB::Connection, token: &leasehold_fencing::Token, key: K, columns: &'static str) -> impl std::future::Future<Output = std::result::Result<(leasehold_fencing::RowClaim<DB, K>, T), leasehold_fencing::FenceError<sqlx::Error>>> + Send where DB: leasehold_fencing::Dialect, K: for<'q> sqlx::Encode<'q, DB> + sqlx::Type<DB> + std::clone::Clone + std::marker::Send + std::marker::Sync, T: for<'r> sqlx::FromRow<'r, DB::Row> { <leasehold_fencing::RowFence<DB>>::claim_and_read::<K, T>(this, connection, token, key, columns) }
fn fencing_RowFence_set<'this, DB, K>(this: &'this leasehold_fencing::RowFence<DB>, token: &leasehold_fencing::Token, key: K, assignments: &'static str) -> (leasehold_fencing::RowUpdate<DB, K>,) where DB: leasehold_fencing::Dialect { let exact = (<leasehold_fencing::RowFence<DB>>::set::<K>(this, token, key, assignments),); exact }
fn fencing_RowFence_is_Send<DB>(value: leasehold_fencing::RowFence<DB>) -> impl std::marker::Send where DB: leasehold_fencing::Dialect { value }
fn fencing_RowFence_is_Sync<DB>(value: leasehold_fencing::RowFence<DB>) -> impl std::marker::Sync where DB: leasehold_fencing::Dialect { value }
fn fencing_RowFence_is_Unpin<DB>(value: leasehold_fencing::RowFence<DB>) -> impl std::marker::Unpin where DB: leasehold_fencing::Dialect { value }
fn fencing_RowFence_is_UnwindSafe<DB>(value: leasehold_fencing::RowFence<DB>) -> impl std::panic::UnwindSafe where DB: leasehold_fencing::Dialect { value }
fn fencing_RowFence_is_RefUnwindSafe<DB>(value: leasehold_fencing::RowFence<DB>) -> impl std::panic::RefUnwindSafe where DB: leasehold_fencing::Dialect { value }
fn fencing_RowFence_is_Clone<DB>(value: leasehold_fencing::RowFence<DB>) -> impl std::clone::Clone where DB: leasehold_fencing::Dialect { value }
fn fencing_RowFence_is_Debug<DB>(value: leasehold_fencing::RowFence<DB>) -> impl std::fmt::Debug where DB: leasehold_fencing::Dialect { value }
use leasehold_fencing::RowUpdate as _;
fn fencing_RowUpdate<DB, K>(value: leasehold_fencing::RowUpdate<DB, K>) -> leasehold_fencing::RowUpdate<DB, K> where DB: leasehold_fencing::Dialect { value }
fn fencing_RowUpdate_bind<'q, DB, K, T>(this: leasehold_fencing::RowUpdate<DB, K>, value: T) -> (leasehold_fencing::RowUpdate<DB, K>,) where DB: leasehold_fencing::Dialect, T: sqlx::Encode<'q, DB> + sqlx::Type<DB> { let exact = (<leasehold_fencing::RowUpdate<DB, K>>::bind::<T>(this, value),); exact }
fn fencing_RowUpdate_execute<DB, K>(this: leasehold_fencing::RowUpdate<DB, K>, connection: &mut DB::Connection) -> impl std::future::Future<Output = std::result::Result<(), leasehold_fencing::FenceError<sqlx::Error>>> where DB: leasehold_fencing::Dialect, K: for<'q> sqlx::Encode<'q, DB> + sqlx::Type<DB> + std::clone::Clone { <leasehold_fencing::RowUpdate<DB, K>>::execute(this, connection) }
fn fencing_RowUpdate_execute_is_Send<DB, K>(this: leasehold_fencing::RowUpdate<DB, K>, connection: &mut DB::Connection) -> impl std::future::Future<Output = std::result::Result<(), leasehold_fencing::FenceError<sqlx::Error>>> + Send where DB: leasehold_fencing::Dialect, K: for<'q> sqlx::Encode<'q, DB> + sqlx::Type<DB> + std::clone::Clone, DB: Send, DB: Sync, K: Send, K: Sync { <leasehold_fencing::RowUpdate<DB, K>>::execute(this, connection) }
fn fencing_RowUpdate_is_Send<DB, K>(value: leasehold_fencing::RowUpdate<DB, K>) -> impl std::marker::Send where K: std::marker::Send, DB: leasehold_fencing::Dialect { value }
fn fencing_RowUpdate_is_Sync<DB, K>(value: leasehold_fencing::RowUpdate<DB, K>) -> impl std::marker::Sync where K: std::marker::Sync, <DB as sqlx::Database>::Arguments: std::marker::Sync, DB: leasehold_fencing::Dialect { value }
fn fencing_RowUpdate_is_Unpin<DB, K>(value: leasehold_fencing::RowUpdate<DB, K>) -> impl std::marker::Unpin where K: std::marker::Unpin, <DB as sqlx::Database>::Arguments: std::marker::Unpin, DB: leasehold_fencing::Dialect { value }
use leasehold_fencing::SqlClaim as _;
fn fencing_SqlClaim<DB>(value: leasehold_fencing::SqlClaim<DB>) -> leasehold_fencing::SqlClaim<DB> where DB: leasehold_fencing::Dialect { value }
fn fencing_SqlClaim_token<'this, DB>(this: &'this leasehold_fencing::SqlClaim<DB>) -> (&'this leasehold_fencing::Token,) where DB: leasehold_fencing::Dialect { let exact = (<leasehold_fencing::SqlClaim<DB>>::token(this),); exact }
fn fencing_SqlClaim_begin<'this, DB>(this: &'this leasehold_fencing::SqlClaim<DB>, pool: &sqlx::Pool<DB>) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::FencedTx<DB>, leasehold_fencing::FenceError<sqlx::Error>>> where DB: leasehold_fencing::Dialect { <leasehold_fencing::SqlClaim<DB>>::begin(this, pool) }
fn fencing_SqlClaim_begin_is_Send<'this, DB>(this: &'this leasehold_fencing::SqlClaim<DB>, pool: &sqlx::Pool<DB>) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::FencedTx<DB>, leasehold_fencing::FenceError<sqlx::Error>>> + Send where DB: leasehold_fencing::Dialect { <leasehold_fencing::SqlClaim<DB>>::begin(this, pool) }
fn fencing_SqlClaim_is_Send<DB>(value: leasehold_fencing::SqlClaim<DB>) -> impl std::marker::Send where DB: leasehold_fencing::Dialect { value }
fn fencing_SqlClaim_is_Sync<DB>(value: leasehold_fencing::SqlClaim<DB>) -> impl std::marker::Sync where DB: leasehold_fencing::Dialect { value }
fn fencing_SqlClaim_is_Unpin<DB>(value: leasehold_fencing::SqlClaim<DB>) -> impl std::marker::Unpin where DB: leasehold_fencing::Dialect { value }
fn fencing_SqlClaim_is_UnwindSafe<DB>(value: leasehold_fencing::SqlClaim<DB>) -> impl std::panic::UnwindSafe where DB: leasehold_fencing::Dialect { value }
fn fencing_SqlClaim_is_RefUnwindSafe<DB>(value: leasehold_fencing::SqlClaim<DB>) -> impl std::panic::RefUnwindSafe where DB: leasehold_fencing::Dialect { value }
fn fencing_SqlClaim_is_Clone<DB>(value: leasehold_fencing::SqlClaim<DB>) -> impl std::clone::Clone where DB: leasehold_fencing::Dialect { value }
fn fencing_SqlClaim_is_Debug<DB>(value: leasehold_fencing::SqlClaim<DB>) -> impl std::fmt::Debug where DB: leasehold_fencing::Dialect { value }
use leasehold_fencing::SqlFence as _;
fn fencing_SqlFence<DB>(value: leasehold_fencing::SqlFence<DB>) -> leasehold_fencing::SqlFence<DB> where DB: leasehold_fencing::Dialect { value }
fn fencing_SqlFence_new<DB>(scope: impl std::convert::Into<std::sync::Arc<str>>) -> (leasehold_fencing::SqlFence<DB>,) where DB: leasehold_fencing::Dialect { let exact = (<leasehold_fencing::SqlFence<DB>>::new(scope),); exact }
fn fencing_SqlFence_isolation<DB>(this: leasehold_fencing::SqlFence<DB>, isolation: leasehold_fencing::Isolation) -> (leasehold_fencing::SqlFence<DB>,) where DB: leasehold_fencing::Dialect { let exact = (<leasehold_fencing::SqlFence<DB>>::isolation(this, isolation),); exact }
fn fencing_SqlFence_migrate<'this, DB>(this: &'this leasehold_fencing::SqlFence<DB>, pool: &sqlx::Pool<DB>) -> impl std::future::Future<Output = std::result::Result<(), sqlx::Error>> where DB: leasehold_fencing::Dialect { <leasehold_fencing::SqlFence<DB>>::migrate(this, pool) }
fn fencing_SqlFence_migrate_is_Send<'this, DB>(this: &'this leasehold_fencing::SqlFence<DB>, pool: &sqlx::Pool<DB>) -> impl std::future::Future<Output = std::result::Result<(), sqlx::Error>> + Send where DB: leasehold_fencing::Dialect { <leasehold_fencing::SqlFence<DB>>::migrate(this, pool) }
fn fencing_SqlFence_begin<'this, DB>(this: &'this leasehold_fencing::SqlFence<DB>, pool: &sqlx::Pool<DB>, token: &leasehold_fencing::Token) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::FencedTx<DB>, leasehold_fencing::FenceError<sqlx::Error>>> where DB: leasehold_fencing::Dialect { <leasehold_fencing::SqlFence<DB>>::begin(this, pool, token) }
fn fencing_SqlFence_begin_is_Send<'this, DB>(this: &'this leasehold_fencing::SqlFence<DB>, pool: &sqlx::Pool<DB>, token: &leasehold_fencing::Token) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::FencedTx<DB>, leasehold_fencing::FenceError<sqlx::Error>>> + Send where DB: leasehold_fencing::Dialect { <leasehold_fencing::SqlFence<DB>>::begin(this, pool, token) }
fn fencing_SqlFence_claim<'this, DB>(this: &'this leasehold_fencing::SqlFence<DB>, pool: &sqlx::Pool<DB>, token: &leasehold_fencing::Token) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::SqlClaim<DB>, leasehold_fencing::FenceError<sqlx::Error>>> where DB: leasehold_fencing::Dialect { <leasehold_fencing::SqlFence<DB>>::claim(this, pool, token) }
fn fencing_SqlFence_claim_is_Send<'this, DB>(this: &'this leasehold_fencing::SqlFence<DB>, pool: &sqlx::Pool<DB>, token: &leasehold_fencing::Token) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::SqlClaim<DB>, leasehold_fencing::FenceError<sqlx::Error>>> + Send where DB: leasehold_fencing::Dialect { <leasehold_fencing::SqlFence<DB>>::claim(this, pool, token) }
fn fencing_SqlFence_sequential(this: leasehold_fencing::SqlFence<sqlx::Postgres>) -> (leasehold_fencing::SqlFence<sqlx::Postgres>,) { let exact = (<leasehold_fencing::SqlFence<sqlx::Postgres>>::sequential(this),); exact }
fn fencing_SqlFence_begin_within<'this>(this: &'this leasehold_fencing::SqlFence<sqlx::Postgres>, pool: &sqlx::Pool<sqlx::Postgres>, token: &leasehold_fencing::Token, remaining: std::time::Duration) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::FencedTx<sqlx::Postgres>, leasehold_fencing::FenceError<sqlx::Error>>> + Send { <leasehold_fencing::SqlFence<sqlx::Postgres>>::begin_within(this, pool, token, remaining) }
fn fencing_SqlFence_is_Send<DB>(value: leasehold_fencing::SqlFence<DB>) -> impl std::marker::Send where DB: leasehold_fencing::Dialect { value }
fn fencing_SqlFence_is_Sync<DB>(value: leasehold_fencing::SqlFence<DB>) -> impl std::marker::Sync where DB: leasehold_fencing::Dialect { value }
fn fencing_SqlFence_is_Unpin<DB>(value: leasehold_fencing::SqlFence<DB>) -> impl std::marker::Unpin where DB: leasehold_fencing::Dialect { value }
fn fencing_SqlFence_is_UnwindSafe<DB>(value: leasehold_fencing::SqlFence<DB>) -> impl std::panic::UnwindSafe where DB: leasehold_fencing::Dialect { value }
fn fencing_SqlFence_is_RefUnwindSafe<DB>(value: leasehold_fencing::SqlFence<DB>) -> impl std::panic::RefUnwindSafe where DB: leasehold_fencing::Dialect { value }
fn fencing_SqlFence_is_Clone<DB>(value: leasehold_fencing::SqlFence<DB>) -> impl std::clone::Clone where DB: leasehold_fencing::Dialect { value }
fn fencing_SqlFence_is_Debug<DB>(value: leasehold_fencing::SqlFence<DB>) -> impl std::fmt::Debug where DB: leasehold_fencing::Dialect { value }
use leasehold_fencing::SqliteFence as _;
fn fencing_SqliteFence(value: leasehold_fencing::SqliteFence) -> leasehold_fencing::SqlFence<sqlx::Sqlite> { value }
use leasehold_fencing::SqliteRowFence as _;
fn fencing_SqliteRowFence(value: leasehold_fencing::SqliteRowFence) -> leasehold_fencing::RowFence<sqlx::Sqlite> { value }
use leasehold_fencing::Token as _;
fn fencing_Token(value: leasehold_fencing::Token) -> leasehold_fencing::Token { value }
const fn fencing_Token_ENVIRONMENT() -> (&'static str,) { let exact = (<leasehold_fencing::Token>::ENVIRONMENT,); exact }
fn fencing_Token_from_environment() -> (std::result::Result<std::option::Option<leasehold_fencing::Token>, leasehold_fencing::MalformedToken>,) { let exact = (<leasehold_fencing::Token>::from_environment(),); exact }
const fn fencing_Token_MAX_SEQUENCE() -> (u64,) { let exact = (<leasehold_fencing::Token>::MAX_SEQUENCE,); exact }
fn fencing_Token_new(resource: impl std::convert::Into<std::sync::Arc<str>>, sequence: u64, holder: [u8; 16]) -> (std::result::Result<leasehold_fencing::Token, leasehold_fencing::MalformedToken>,) { let exact = (<leasehold_fencing::Token>::new(resource, sequence, holder),); exact }
fn fencing_Token_resource<'this>(this: &'this leasehold_fencing::Token) -> (&'this str,) { let exact = (<leasehold_fencing::Token>::resource(this),); exact }
fn fencing_Token_sequence<'this>(this: &'this leasehold_fencing::Token) -> (u64,) { let exact = (<leasehold_fencing::Token>::sequence(this),); exact }
fn fencing_Token_holder<'this>(this: &'this leasehold_fencing::Token) -> ([u8; 16],) { let exact = (<leasehold_fencing::Token>::holder(this),); exact }
fn fencing_Token_mark<'this>(this: &'this leasehold_fencing::Token) -> (leasehold_fencing::Mark,) { let exact = (<leasehold_fencing::Token>::mark(this),); exact }
fn fencing_Token_check<'this>(this: &'this leasehold_fencing::Token, stored: std::option::Option<leasehold_fencing::Mark>) -> (leasehold_fencing::Verdict,) { let exact = (<leasehold_fencing::Token>::check(this, stored),); exact }
fn fencing_Token_is_Send(value: leasehold_fencing::Token) -> impl std::marker::Send { value }
fn fencing_Token_is_Sync(value: leasehold_fencing::Token) -> impl std::marker::Sync { value }
fn fencing_Token_is_Unpin(value: leasehold_fencing::Token) -> impl std::marker::Unpin { value }
fn fencing_Token_is_UnwindSafe(value: leasehold_fencing::Token) -> impl std::panic::UnwindSafe { value }
fn fencing_Token_is_RefUnwindSafe(value: leasehold_fencing::Token) -> impl std::panic::RefUnwindSafe { value }
fn fencing_Token_is_Serialize(value: leasehold_fencing::Token) -> impl serde::Serialize { value }
fn fencing_Token_is_Deserialize<'de>(value: leasehold_fencing::Token) -> impl serde::Deserialize<'de> { value }
fn fencing_Token_is_Display(value: leasehold_fencing::Token) -> impl std::fmt::Display { value }
fn fencing_Token_is_FromStr(value: leasehold_fencing::Token) -> impl std::str::FromStr<Err = leasehold_fencing::MalformedToken> { value }
fn fencing_Token_is_Clone(value: leasehold_fencing::Token) -> impl std::clone::Clone { value }
fn fencing_Token_is_PartialEq(value: leasehold_fencing::Token) -> impl std::cmp::PartialEq { value }
fn fencing_Token_is_Eq(value: leasehold_fencing::Token) -> impl std::cmp::Eq { value }
fn fencing_Token_is_Hash(value: leasehold_fencing::Token) -> impl std::hash::Hash { value }
fn fencing_Token_is_PartialOrd(value: leasehold_fencing::Token) -> impl std::cmp::PartialOrd { value }
fn fencing_Token_is_Debug(value: leasehold_fencing::Token) -> impl std::fmt::Debug { value }
use leasehold_fencing::Verdict as _;
fn fencing_Verdict(value: leasehold_fencing::Verdict) -> leasehold_fencing::Verdict { value }
fn fencing_Verdict_2() -> leasehold_fencing::Verdict { leasehold_fencing::Verdict::Newer }
fn fencing_Verdict_3() -> leasehold_fencing::Verdict { leasehold_fencing::Verdict::Same }
fn fencing_Verdict_4() -> leasehold_fencing::Verdict { leasehold_fencing::Verdict::Duplicate }
fn fencing_Verdict_5() -> leasehold_fencing::Verdict { leasehold_fencing::Verdict::Stale }
fn fencing_Verdict_6(value: leasehold_fencing::Verdict) { match value { leasehold_fencing::Verdict::Newer { .. } => {} leasehold_fencing::Verdict::Same { .. } => {} leasehold_fencing::Verdict::Duplicate { .. } => {} leasehold_fencing::Verdict::Stale { .. } => {} } }
const _: () = assert!(leasehold_fencing::Verdict::Newer as i128 == 0);
const _: () = assert!(leasehold_fencing::Verdict::Same as i128 == 1);
const _: () = assert!(leasehold_fencing::Verdict::Duplicate as i128 == 2);
const _: () = assert!(leasehold_fencing::Verdict::Stale as i128 == 3);
const fn fencing_Verdict_is_accepted(this: leasehold_fencing::Verdict) -> (bool,) { let exact = (<leasehold_fencing::Verdict>::is_accepted(this),); exact }
fn fencing_Verdict_is_Send(value: leasehold_fencing::Verdict) -> impl std::marker::Send { value }
fn fencing_Verdict_is_Sync(value: leasehold_fencing::Verdict) -> impl std::marker::Sync { value }
fn fencing_Verdict_is_Unpin(value: leasehold_fencing::Verdict) -> impl std::marker::Unpin { value }
fn fencing_Verdict_is_UnwindSafe(value: leasehold_fencing::Verdict) -> impl std::panic::UnwindSafe { value }
fn fencing_Verdict_is_RefUnwindSafe(value: leasehold_fencing::Verdict) -> impl std::panic::RefUnwindSafe { value }
fn fencing_Verdict_is_Debug(value: leasehold_fencing::Verdict) -> impl std::fmt::Debug { value }
fn fencing_Verdict_is_Clone(value: leasehold_fencing::Verdict) -> impl std::clone::Clone { value }
fn fencing_Verdict_is_Copy(value: leasehold_fencing::Verdict) -> impl std::marker::Copy { value }
fn fencing_Verdict_is_PartialEq(value: leasehold_fencing::Verdict) -> impl std::cmp::PartialEq { value }
fn fencing_Verdict_is_Eq(value: leasehold_fencing::Verdict) -> impl std::cmp::Eq { value }
fn fencing_Verdict_is_Hash(value: leasehold_fencing::Verdict) -> impl std::hash::Hash { value }
fn fencing_Verdict_is_Display(value: leasehold_fencing::Verdict) -> impl std::fmt::Display { value }
use leasehold_fencing::Violation as _;
fn fencing_Violation(value: leasehold_fencing::Violation) -> leasehold_fencing::Violation { value }
fn fencing_Violation_rule<'this>(this: &'this leasehold_fencing::Violation) -> (&'static str,) { let exact = (<leasehold_fencing::Violation>::rule(this),); exact }
fn fencing_Violation_is_Send(value: leasehold_fencing::Violation) -> impl std::marker::Send { value }
fn fencing_Violation_is_Sync(value: leasehold_fencing::Violation) -> impl std::marker::Sync { value }
fn fencing_Violation_is_Unpin(value: leasehold_fencing::Violation) -> impl std::marker::Unpin { value }
fn fencing_Violation_is_UnwindSafe(value: leasehold_fencing::Violation) -> impl std::panic::UnwindSafe { value }
fn fencing_Violation_is_RefUnwindSafe(value: leasehold_fencing::Violation) -> impl std::panic::RefUnwindSafe { value }
fn fencing_Violation_is_Debug(value: leasehold_fencing::Violation) -> impl std::fmt::Debug { value }
fn fencing_Violation_is_Clone(value: leasehold_fencing::Violation) -> impl std::clone::Clone { value }
fn fencing_Violation_is_PartialEq(value: leasehold_fencing::Violation) -> impl std::cmp::PartialEq { value }
fn fencing_Violation_is_Eq(value: leasehold_fencing::Violation) -> impl std::cmp::Eq { value }
fn fencing_Violation_is_Error(value: leasehold_fencing::Violation) -> impl std::error::Error { value }
fn fencing_Violation_is_Display(value: leasehold_fencing::Violation) -> impl std::fmt::Display { value }
use leasehold_fencing::claim_repairing as _;
fn fencing_claim_repairing<R, C, E>(issuer: &R, token: leasehold_fencing::Token, claim: impl std::ops::AsyncFn(leasehold_fencing::Token) -> std::result::Result<C, leasehold_fencing::FenceError<E>>) -> impl std::future::Future<Output = std::result::Result<(leasehold_fencing::Token, C), leasehold_fencing::RepairError<E, R::Error>>> where R: leasehold_fencing::Reissue { leasehold_fencing::claim_repairing::<R, C, E>(issuer, token, claim) }
use leasehold_fencing::conformance as _;
fn fencing_conformance<S>(store: &S, prefix: &str) -> impl std::future::Future<Output = std::result::Result<(), leasehold_fencing::Violation>> where S: leasehold_fencing::FencedStore { leasehold_fencing::conformance::<S>(store, prefix) }
fn fencing_conformance_is_Send<S>(store: &S, prefix: &str) -> impl std::future::Future<Output = std::result::Result<(), leasehold_fencing::Violation>> + Send where S: leasehold_fencing::FencedStore { leasehold_fencing::conformance::<S>(store, prefix) }
use leasehold_fencing::content_of as _;
fn fencing_content_of(body: &bytes::Bytes) -> (std::option::Option<bytes::Bytes>,) { let exact = (leasehold_fencing::content_of(body),); exact }
use leasehold_fencing::http as _;
use leasehold_fencing::http::AttachError as _;
fn fencing_http_AttachError<E>(value: leasehold_fencing::http::AttachError<E>) -> leasehold_fencing::http::AttachError<E> { value }
fn fencing_http_AttachError_2<E>(value: leasehold_fencing::http::AttachError<E>) -> (leasehold_fencing::http::NotHeld,) { let leasehold_fencing::http::AttachError::NotHeld { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_http_AttachError_3<E>(field0: leasehold_fencing::http::NotHeld) -> leasehold_fencing::http::AttachError<E> { leasehold_fencing::http::AttachError::NotHeld(field0) }
fn fencing_http_AttachError_4<E>(value: leasehold_fencing::http::AttachError<E>) -> (E,) { let leasehold_fencing::http::AttachError::Inner { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_http_AttachError_5<E>(field0: E) -> leasehold_fencing::http::AttachError<E> { leasehold_fencing::http::AttachError::Inner(field0) }
fn fencing_http_AttachError_is_Send<E>(value: leasehold_fencing::http::AttachError<E>) -> impl std::marker::Send where E: std::marker::Send { value }
fn fencing_http_AttachError_is_Sync<E>(value: leasehold_fencing::http::AttachError<E>) -> impl std::marker::Sync where E: std::marker::Sync { value }
fn fencing_http_AttachError_is_Unpin<E>(value: leasehold_fencing::http::AttachError<E>) -> impl std::marker::Unpin where E: std::marker::Unpin { value }
fn fencing_http_AttachError_is_UnwindSafe<E>(value: leasehold_fencing::http::AttachError<E>) -> impl std::panic::UnwindSafe where E: std::panic::UnwindSafe { value }
fn fencing_http_AttachError_is_RefUnwindSafe<E>(value: leasehold_fencing::http::AttachError<E>) -> impl std::panic::RefUnwindSafe where E: std::panic::RefUnwindSafe { value }
fn fencing_http_AttachError_is_Debug<E>(value: leasehold_fencing::http::AttachError<E>) -> impl std::fmt::Debug where E: std::fmt::Debug { value }
fn fencing_http_AttachError_is_Error<E>(value: leasehold_fencing::http::AttachError<E>) -> impl std::error::Error where leasehold_fencing::http::AttachError<E>: std::fmt::Debug + std::fmt::Display { value }
fn fencing_http_AttachError_is_Display<E>(value: leasehold_fencing::http::AttachError<E>) -> impl std::fmt::Display where E: std::fmt::Display { value }
fn fencing_http_AttachError_is_From<E>(value: leasehold_fencing::http::AttachError<E>) -> impl std::convert::From<leasehold_fencing::http::NotHeld> { value }
use leasehold_fencing::http::AttachLayer as _;
fn fencing_http_AttachLayer<H>(value: leasehold_fencing::http::AttachLayer<H>) -> leasehold_fencing::http::AttachLayer<H> { value }
fn fencing_http_AttachLayer_new<H>(held: H) -> (leasehold_fencing::http::AttachLayer<H>,) where H: leasehold_fencing::Holding + std::clone::Clone { let exact = (<leasehold_fencing::http::AttachLayer<H>>::new(held),); exact }
fn fencing_http_AttachLayer_is_Send<H>(value: leasehold_fencing::http::AttachLayer<H>) -> impl std::marker::Send where H: std::marker::Send { value }
fn fencing_http_AttachLayer_is_Sync<H>(value: leasehold_fencing::http::AttachLayer<H>) -> impl std::marker::Sync where H: std::marker::Sync { value }
fn fencing_http_AttachLayer_is_Unpin<H>(value: leasehold_fencing::http::AttachLayer<H>) -> impl std::marker::Unpin where H: std::marker::Unpin { value }
fn fencing_http_AttachLayer_is_UnwindSafe<H>(value: leasehold_fencing::http::AttachLayer<H>) -> impl std::panic::UnwindSafe where H: std::panic::UnwindSafe { value }
fn fencing_http_AttachLayer_is_RefUnwindSafe<H>(value: leasehold_fencing::http::AttachLayer<H>) -> impl std::panic::RefUnwindSafe where H: std::panic::RefUnwindSafe { value }
fn fencing_http_AttachLayer_is_Debug<H>(value: leasehold_fencing::http::AttachLayer<H>) -> impl std::fmt::Debug where H: std::fmt::Debug { value }
fn fencing_http_AttachLayer_is_Clone<H>(value: leasehold_fencing::http::AttachLayer<H>) -> impl std::clone::Clone where H: std::clone::Clone { value }
fn fencing_http_AttachLayer_is_Layer<S, H>(value: leasehold_fencing::http::AttachLayer<H>) -> impl tower_layer::Layer<S, Service = leasehold_fencing::http::AttachService<S, H>> where H: leasehold_fencing::Holding + std::clone::Clone { value }
use leasehold_fencing::http::AttachService as _;
fn fencing_http_AttachService<S, H>(value: leasehold_fencing::http::AttachService<S, H>) -> leasehold_fencing::http::AttachService<S, H> { value }
fn fencing_http_AttachService_is_Send<S, H>(value: leasehold_fencing::http::AttachService<S, H>) -> impl std::marker::Send where S: std::marker::Send, H: std::marker::Send { value }
fn fencing_http_AttachService_is_Sync<S, H>(value: leasehold_fencing::http::AttachService<S, H>) -> impl std::marker::Sync where S: std::marker::Sync, H: std::marker::Sync { value }
fn fencing_http_AttachService_is_Unpin<S, H>(value: leasehold_fencing::http::AttachService<S, H>) -> impl std::marker::Unpin where S: std::marker::Unpin, H: std::marker::Unpin { value }
fn fencing_http_AttachService_is_UnwindSafe<S, H>(value: leasehold_fencing::http::AttachService<S, H>) -> impl std::panic::UnwindSafe where S: std::panic::UnwindSafe, H: std::panic::UnwindSafe { value }
fn fencing_http_AttachService_is_RefUnwindSafe<S, H>(value: leasehold_fencing::http::AttachService<S, H>) -> impl std::panic::RefUnwindSafe where S: std::panic::RefUnwindSafe, H: std::panic::RefUnwindSafe { value }
fn fencing_http_AttachService_is_Debug<S, H>(value: leasehold_fencing::http::AttachService<S, H>) -> impl std::fmt::Debug where S: std::fmt::Debug, H: std::fmt::Debug { value }
fn fencing_http_AttachService_is_Clone<S, H>(value: leasehold_fencing::http::AttachService<S, H>) -> impl std::clone::Clone where S: std::clone::Clone, H: std::clone::Clone { value }
fn fencing_http_AttachService_is_Service<S, H, B>(value: leasehold_fencing::http::AttachService<S, H>) -> impl tower_service::Service<http::Request<B>, Response = <S as tower_service::Service<http::Request<B>>>::Response, Error = leasehold_fencing::http::AttachError<<S as tower_service::Service<http::Request<B>>>::Error>, Future = std::pin::Pin<std::boxed::Box<dyn std::future::Future<Output = std::result::Result<<S as tower_service::Service<http::Request<B>>>::Response, leasehold_fencing::http::AttachError<<S as tower_service::Service<http::Request<B>>>::Error>>> + std::marker::Send>>> where S: tower_service::Service<http::Request<B>>, S::Future: std::marker::Send + 'static, S::Response: std::marker::Send + 'static, S::Error: std::marker::Send + 'static, H: leasehold_fencing::Holding { value }
use leasehold_fencing::http::FENCE_TOKEN as _;
const _: (http::HeaderName,) = { let exact = (leasehold_fencing::http::FENCE_TOKEN,); exact };
use leasehold_fencing::http::FenceLayer as _;
fn fencing_http_FenceLayer(value: leasehold_fencing::http::FenceLayer) -> leasehold_fencing::http::FenceLayer { value }
fn fencing_http_FenceLayer_new(scope: impl std::convert::Into<std::sync::Arc<str>>) -> (leasehold_fencing::http::FenceLayer,) { let exact = (<leasehold_fencing::http::FenceLayer>::new(scope),); exact }
fn fencing_http_FenceLayer_gate(this: leasehold_fencing::http::FenceLayer, gate: std::sync::Arc<leasehold_fencing::Gate>) -> (leasehold_fencing::http::FenceLayer,) { let exact = (<leasehold_fencing::http::FenceLayer>::gate(this, gate),); exact }
fn fencing_http_FenceLayer_let_readers_pass(this: leasehold_fencing::http::FenceLayer) -> (leasehold_fencing::http::FenceLayer,) { let exact = (<leasehold_fencing::http::FenceLayer>::let_readers_pass(this),); exact }
fn fencing_http_FenceLayer_is_Send(value: leasehold_fencing::http::FenceLayer) -> impl std::marker::Send { value }
fn fencing_http_FenceLayer_is_Sync(value: leasehold_fencing::http::FenceLayer) -> impl std::marker::Sync { value }
fn fencing_http_FenceLayer_is_Unpin(value: leasehold_fencing::http::FenceLayer) -> impl std::marker::Unpin { value }
fn fencing_http_FenceLayer_is_UnwindSafe(value: leasehold_fencing::http::FenceLayer) -> impl std::panic::UnwindSafe { value }
fn fencing_http_FenceLayer_is_RefUnwindSafe(value: leasehold_fencing::http::FenceLayer) -> impl std::panic::RefUnwindSafe { value }
fn fencing_http_FenceLayer_is_Clone(value: leasehold_fencing::http::FenceLayer) -> impl std::clone::Clone { value }
fn fencing_http_FenceLayer_is_Layer<S>(value: leasehold_fencing::http::FenceLayer) -> impl tower_layer::Layer<S, Service = leasehold_fencing::http::FenceService<S>> { value }
fn fencing_http_FenceLayer_is_Debug(value: leasehold_fencing::http::FenceLayer) -> impl std::fmt::Debug { value }
use leasehold_fencing::http::FenceService as _;
fn fencing_http_FenceService<S>(value: leasehold_fencing::http::FenceService<S>) -> leasehold_fencing::http::FenceService<S> { value }
fn fencing_http_FenceService_is_Send<S>(value: leasehold_fencing::http::FenceService<S>) -> impl std::marker::Send where S: std::marker::Send { value }
fn fencing_http_FenceService_is_Sync<S>(value: leasehold_fencing::http::FenceService<S>) -> impl std::marker::Sync where S: std::marker::Sync { value }
fn fencing_http_FenceService_is_Unpin<S>(value: leasehold_fencing::http::FenceService<S>) -> impl std::marker::Unpin where S: std::marker::Unpin { value }
fn fencing_http_FenceService_is_UnwindSafe<S>(value: leasehold_fencing::http::FenceService<S>) -> impl std::panic::UnwindSafe where S: std::panic::UnwindSafe { value }
fn fencing_http_FenceService_is_RefUnwindSafe<S>(value: leasehold_fencing::http::FenceService<S>) -> impl std::panic::RefUnwindSafe where S: std::panic::RefUnwindSafe { value }
fn fencing_http_FenceService_is_Debug<S>(value: leasehold_fencing::http::FenceService<S>) -> impl std::fmt::Debug where S: std::fmt::Debug { value }
fn fencing_http_FenceService_is_Clone<S>(value: leasehold_fencing::http::FenceService<S>) -> impl std::clone::Clone where S: std::clone::Clone { value }
fn fencing_http_FenceService_is_Service<S, B, R>(value: leasehold_fencing::http::FenceService<S>) -> impl tower_service::Service<http::Request<B>, Response = http::Response<R>, Error = <S as tower_service::Service<http::Request<B>>>::Error, Future = std::pin::Pin<std::boxed::Box<dyn std::future::Future<Output = std::result::Result<http::Response<R>, <S as tower_service::Service<http::Request<B>>>::Error>> + std::marker::Send>>> where S: tower_service::Service<http::Request<B>, Response = http::Response<R>> + std::clone::Clone + std::marker::Send + 'static, S::Future: std::marker::Send + 'static, S::Error: std::marker::Send, B: std::marker::Send + 'static, R: std::convert::From<std::string::String> + std::marker::Send + 'static { value }
use leasehold_fencing::http::HeaderError as _;
fn fencing_http_HeaderError(value: leasehold_fencing::http::HeaderError) -> leasehold_fencing::http::HeaderError { value }
fn fencing_http_HeaderError_2() -> leasehold_fencing::http::HeaderError { leasehold_fencing::http::HeaderError::Missing }
fn fencing_http_HeaderError_3() -> leasehold_fencing::http::HeaderError { leasehold_fencing::http::HeaderError::Several }
fn fencing_http_HeaderError_4(value: leasehold_fencing::http::HeaderError) -> (leasehold_fencing::MalformedToken,) { let leasehold_fencing::http::HeaderError::Malformed { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_http_HeaderError_5(field0: leasehold_fencing::MalformedToken) -> leasehold_fencing::http::HeaderError { leasehold_fencing::http::HeaderError::Malformed(field0) }
fn fencing_http_HeaderError_is_Send(value: leasehold_fencing::http::HeaderError) -> impl std::marker::Send { value }
fn fencing_http_HeaderError_is_Sync(value: leasehold_fencing::http::HeaderError) -> impl std::marker::Sync { value }
fn fencing_http_HeaderError_is_Unpin(value: leasehold_fencing::http::HeaderError) -> impl std::marker::Unpin { value }
fn fencing_http_HeaderError_is_UnwindSafe(value: leasehold_fencing::http::HeaderError) -> impl std::panic::UnwindSafe { value }
fn fencing_http_HeaderError_is_RefUnwindSafe(value: leasehold_fencing::http::HeaderError) -> impl std::panic::RefUnwindSafe { value }
fn fencing_http_HeaderError_is_Debug(value: leasehold_fencing::http::HeaderError) -> impl std::fmt::Debug { value }
fn fencing_http_HeaderError_is_Clone(value: leasehold_fencing::http::HeaderError) -> impl std::clone::Clone { value }
fn fencing_http_HeaderError_is_PartialEq(value: leasehold_fencing::http::HeaderError) -> impl std::cmp::PartialEq { value }
fn fencing_http_HeaderError_is_Eq(value: leasehold_fencing::http::HeaderError) -> impl std::cmp::Eq { value }
fn fencing_http_HeaderError_is_Error(value: leasehold_fencing::http::HeaderError) -> impl std::error::Error { value }
fn fencing_http_HeaderError_is_Display(value: leasehold_fencing::http::HeaderError) -> impl std::fmt::Display { value }
use leasehold_fencing::http::NotHeld as _;
fn fencing_http_NotHeld(value: leasehold_fencing::http::NotHeld) -> leasehold_fencing::http::NotHeld { value }
fn fencing_http_NotHeld_2(value: leasehold_fencing::http::NotHeld) -> (leasehold_fencing::Token,) { let leasehold_fencing::http::NotHeld { token: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn fencing_http_NotHeld_3(token: leasehold_fencing::Token) -> leasehold_fencing::http::NotHeld { leasehold_fencing::http::NotHeld { token } }
fn fencing_http_NotHeld_is_Send(value: leasehold_fencing::http::NotHeld) -> impl std::marker::Send { value }
fn fencing_http_NotHeld_is_Sync(value: leasehold_fencing::http::NotHeld) -> impl std::marker::Sync { value }
fn fencing_http_NotHeld_is_Unpin(value: leasehold_fencing::http::NotHeld) -> impl std::marker::Unpin { value }
fn fencing_http_NotHeld_is_UnwindSafe(value: leasehold_fencing::http::NotHeld) -> impl std::panic::UnwindSafe { value }
fn fencing_http_NotHeld_is_RefUnwindSafe(value: leasehold_fencing::http::NotHeld) -> impl std::panic::RefUnwindSafe { value }
fn fencing_http_NotHeld_is_Debug(value: leasehold_fencing::http::NotHeld) -> impl std::fmt::Debug { value }
fn fencing_http_NotHeld_is_Clone(value: leasehold_fencing::http::NotHeld) -> impl std::clone::Clone { value }
fn fencing_http_NotHeld_is_PartialEq(value: leasehold_fencing::http::NotHeld) -> impl std::cmp::PartialEq { value }
fn fencing_http_NotHeld_is_Eq(value: leasehold_fencing::http::NotHeld) -> impl std::cmp::Eq { value }
fn fencing_http_NotHeld_is_Error(value: leasehold_fencing::http::NotHeld) -> impl std::error::Error { value }
fn fencing_http_NotHeld_is_Display(value: leasehold_fencing::http::NotHeld) -> impl std::fmt::Display { value }
use leasehold_fencing::http::attach as _;
fn fencing_http_attach(held: &(impl leasehold_fencing::Holding), headers: &mut http::HeaderMap) -> (std::result::Result<(), leasehold_fencing::http::NotHeld>,) { let exact = (leasehold_fencing::http::attach(held, headers),); exact }
use leasehold_fencing::http::forward as _;
fn fencing_http_forward(from: &http::HeaderMap, to: &mut http::HeaderMap) -> ((),) { let exact = (leasehold_fencing::http::forward(from, to),); exact }
use leasehold_fencing::http::problem as _;
fn fencing_http_problem<E>(error: &leasehold_fencing::FenceError<E>) -> (http::Response<std::string::String>,) { let exact = (leasehold_fencing::http::problem::<E>(error),); exact }
use leasehold_fencing::http::token_of as _;
fn fencing_http_token_of(headers: &http::HeaderMap) -> (std::result::Result<leasehold_fencing::Token, leasehold_fencing::http::HeaderError>,) { let exact = (leasehold_fencing::http::token_of(headers),); exact }
use leasehold_fencing::lua as _;
use leasehold_fencing::lua::ISSUE as _;
const _: (&str,) = { let exact = (leasehold_fencing::lua::ISSUE,); exact };
use leasehold_fencing::lua::RAISE as _;
const _: (&str,) = { let exact = (leasehold_fencing::lua::RAISE,); exact };
use leasehold::AllAttempt as _;
fn AllAttempt(value: leasehold::AllAttempt) -> leasehold::AllAttempt { value }
fn AllAttempt_2(value: leasehold::AllAttempt) -> (leasehold::AllGuard,) { let leasehold::AllAttempt::Acquired { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn AllAttempt_3(field0: leasehold::AllGuard) -> leasehold::AllAttempt { leasehold::AllAttempt::Acquired(field0) }
fn AllAttempt_4(value: leasehold::AllAttempt) -> (leasehold::Busy,) { let leasehold::AllAttempt::Busy { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn AllAttempt_5(field0: leasehold::Busy) -> leasehold::AllAttempt { leasehold::AllAttempt::Busy(field0) }
fn AllAttempt_6(value: leasehold::AllAttempt) { match value { leasehold::AllAttempt::Acquired { .. } => {} leasehold::AllAttempt::Busy { .. } => {} } }
fn AllAttempt_acquired(this: leasehold::AllAttempt) -> (std::option::Option<leasehold::AllGuard>,) { let exact = (<leasehold::AllAttempt>::acquired(this),); exact }
fn AllAttempt_is_busy<'this>(this: &'this leasehold::AllAttempt) -> (bool,) { let exact = (<leasehold::AllAttempt>::is_busy(this),); exact }
fn AllAttempt_is_Send(value: leasehold::AllAttempt) -> impl std::marker::Send { value }
fn AllAttempt_is_Sync(value: leasehold::AllAttempt) -> impl std::marker::Sync { value }
fn AllAttempt_is_Unpin(value: leasehold::AllAttempt) -> impl std::marker::Unpin { value }
fn AllAttempt_is_Debug(value: leasehold::AllAttempt) -> impl std::fmt::Debug { value }
use leasehold::AllGuard as _;
fn AllGuard(value: leasehold::AllGuard) -> leasehold::AllGuard { value }
fn AllGuard_held<'this>(this: &'this leasehold::AllGuard) -> (leasehold::AllHeld,) { let exact = (<leasehold::AllGuard>::held(this),); exact }
fn AllGuard_reenter<'this>(this: &'this leasehold::AllGuard) -> (leasehold::AllGuard,) { let exact = (<leasehold::AllGuard>::reenter(this),); exact }
fn AllGuard_extend_to<'this>(this: &'this leasehold::AllGuard, duration: std::time::Duration) -> impl std::future::Future<Output = std::result::Result<std::time::Duration, leasehold::Error>> + Send { <leasehold::AllGuard>::extend_to(this, duration) }
fn AllGuard_release(this: leasehold::AllGuard) -> impl std::future::Future<Output = std::result::Result<leasehold::Outcome, leasehold::Error>> + Send { <leasehold::AllGuard>::release(this) }
fn AllGuard_is_Send(value: leasehold::AllGuard) -> impl std::marker::Send { value }
fn AllGuard_is_Sync(value: leasehold::AllGuard) -> impl std::marker::Sync { value }
fn AllGuard_is_Unpin(value: leasehold::AllGuard) -> impl std::marker::Unpin { value }
fn AllGuard_is_Debug(value: leasehold::AllGuard) -> impl std::fmt::Debug { value }
fn AllGuard_is_Deref(value: leasehold::AllGuard) -> impl std::ops::Deref<Target = leasehold::AllHeld> { value }
use leasehold::AllHeld as _;
fn AllHeld(value: leasehold::AllHeld) -> leasehold::AllHeld { value }
fn AllHeld_holds<'this>(this: &'this leasehold::AllHeld) -> impl std::iter::Iterator<Item = &'this leasehold::Held> + Send { <leasehold::AllHeld>::holds(this) }
fn AllHeld_token<'this>(this: &'this leasehold::AllHeld, lock: &str) -> (std::option::Option<leasehold_fencing::Token>,) { let exact = (<leasehold::AllHeld>::token(this, lock),); exact }
fn AllHeld_is_held<'this>(this: &'this leasehold::AllHeld) -> (bool,) { let exact = (<leasehold::AllHeld>::is_held(this),); exact }
fn AllHeld_remaining<'this>(this: &'this leasehold::AllHeld) -> (std::time::Duration,) { let exact = (<leasehold::AllHeld>::remaining(this),); exact }
fn AllHeld_state<'this>(this: &'this leasehold::AllHeld) -> (leasehold::HoldState,) { let exact = (<leasehold::AllHeld>::state(this),); exact }
fn AllHeld_lost<'this>(this: &'this leasehold::AllHeld) -> impl std::future::Future<Output = leasehold::LostReason> + Send { <leasehold::AllHeld>::lost(this) }
fn AllHeld_confirm<'this>(this: &'this leasehold::AllHeld) -> impl std::future::Future<Output = std::result::Result<std::time::Duration, leasehold::Error>> + Send { <leasehold::AllHeld>::confirm(this) }
fn AllHeld_scope<'this, F>(this: &'this leasehold::AllHeld, work: F) -> impl std::future::Future<Output = F::Output> where F: std::future::Future { <leasehold::AllHeld>::scope::<F>(this, work) }
fn AllHeld_scope_is_Send<'this, F>(this: &'this leasehold::AllHeld, work: F) -> impl std::future::Future<Output = F::Output> + Send where F: std::future::Future, F: Send, F::Output: Send { <leasehold::AllHeld>::scope::<F>(this, work) }
fn AllHeld_is_Send(value: leasehold::AllHeld) -> impl std::marker::Send { value }
fn AllHeld_is_Sync(value: leasehold::AllHeld) -> impl std::marker::Sync { value }
fn AllHeld_is_Unpin(value: leasehold::AllHeld) -> impl std::marker::Unpin { value }
fn AllHeld_is_Debug(value: leasehold::AllHeld) -> impl std::fmt::Debug { value }
fn AllHeld_is_Clone(value: leasehold::AllHeld) -> impl std::clone::Clone { value }
use leasehold::AllLocks as _;
fn AllLocks(value: leasehold::AllLocks) -> leasehold::AllLocks { value }
fn AllLocks_names<'this>(this: &'this leasehold::AllLocks) -> impl std::iter::Iterator<Item = &'this str> + Send { <leasehold::AllLocks>::names(this) }
fn AllLocks_locks<'this>(this: &'this leasehold::AllLocks) -> impl std::iter::Iterator<Item = &'this leasehold::Lock> + Send { <leasehold::AllLocks>::locks(this) }
fn AllLocks_renewed(this: leasehold::AllLocks, lease: std::time::Duration) -> (std::result::Result<leasehold::AllLocks, leasehold::Error>,) { let exact = (<leasehold::AllLocks>::renewed(this, lease),); exact }
fn AllLocks_fixed(this: leasehold::AllLocks, lease: std::time::Duration) -> (std::result::Result<leasehold::AllLocks, leasehold::Error>,) { let exact = (<leasehold::AllLocks>::fixed(this, lease),); exact }
fn AllLocks_max_hold(this: leasehold::AllLocks, limit: std::time::Duration) -> (std::result::Result<leasehold::AllLocks, leasehold::Error>,) { let exact = (<leasehold::AllLocks>::max_hold(this, limit),); exact }
fn AllLocks_label(this: leasehold::AllLocks, label: &str) -> (std::result::Result<leasehold::AllLocks, leasehold::Error>,) { let exact = (<leasehold::AllLocks>::label(this, label),); exact }
fn AllLocks_max_waiters(this: leasehold::AllLocks, limit: u32) -> (std::result::Result<leasehold::AllLocks, leasehold::Error>,) { let exact = (<leasehold::AllLocks>::max_waiters(this, limit),); exact }
fn AllLocks_on_wait(this: leasehold::AllLocks, tell: impl std::ops::Fn(&leasehold::Busy) + std::marker::Send + std::marker::Sync + 'static) -> (leasehold::AllLocks,) { let exact = (<leasehold::AllLocks>::on_wait(this, tell),); exact }
fn AllLocks_metrics_class(this: leasehold::AllLocks, class: &str) -> (leasehold::AllLocks,) { let exact = (<leasehold::AllLocks>::metrics_class(this, class),); exact }
fn AllLocks_try_acquire<'this>(this: &'this leasehold::AllLocks) -> impl std::future::Future<Output = std::result::Result<leasehold::AllAttempt, leasehold::Error>> + Send { <leasehold::AllLocks>::try_acquire(this) }
fn AllLocks_acquire<'this>(this: &'this leasehold::AllLocks) -> impl std::future::Future<Output = std::result::Result<leasehold::AllGuard, leasehold::Error>> + Send { <leasehold::AllLocks>::acquire(this) }
fn AllLocks_acquire_within<'this>(this: &'this leasehold::AllLocks, within: std::time::Duration) -> impl std::future::Future<Output = std::result::Result<leasehold::AllAttempt, leasehold::Error>> + Send { <leasehold::AllLocks>::acquire_within(this, within) }
fn AllLocks_run<'this, F, W>(this: &'this leasehold::AllLocks, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> where F: std::ops::FnOnce(leasehold::AllHeld) -> W, W: std::future::Future { <leasehold::AllLocks>::run::<F, W>(this, work) }
fn AllLocks_run_is_Send<'this, F, W>(this: &'this leasehold::AllLocks, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> + Send where F: std::ops::FnOnce(leasehold::AllHeld) -> W, W: std::future::Future, F: Send, W: Send, W::Output: Send { <leasehold::AllLocks>::run::<F, W>(this, work) }
fn AllLocks_is_Send(value: leasehold::AllLocks) -> impl std::marker::Send { value }
fn AllLocks_is_Sync(value: leasehold::AllLocks) -> impl std::marker::Sync { value }
fn AllLocks_is_Unpin(value: leasehold::AllLocks) -> impl std::marker::Unpin { value }
fn AllLocks_is_Clone(value: leasehold::AllLocks) -> impl std::clone::Clone { value }
fn AllLocks_is_Debug(value: leasehold::AllLocks) -> impl std::fmt::Debug { value }
use leasehold::Attempt as _;
fn Attempt(value: leasehold::Attempt) -> leasehold::Attempt { value }
fn Attempt_2(value: leasehold::Attempt) -> (leasehold::Guard,) { let leasehold::Attempt::Acquired { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Attempt_3(field0: leasehold::Guard) -> leasehold::Attempt { leasehold::Attempt::Acquired(field0) }
fn Attempt_4(value: leasehold::Attempt) -> (leasehold::Busy,) { let leasehold::Attempt::Busy { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Attempt_5(field0: leasehold::Busy) -> leasehold::Attempt { leasehold::Attempt::Busy(field0) }
fn Attempt_6(value: leasehold::Attempt) { match value { leasehold::Attempt::Acquired { .. } => {} leasehold::Attempt::Busy { .. } => {} } }
fn Attempt_acquired(this: leasehold::Attempt) -> (std::option::Option<leasehold::Guard>,) { let exact = (<leasehold::Attempt>::acquired(this),); exact }
fn Attempt_is_busy<'this>(this: &'this leasehold::Attempt) -> (bool,) { let exact = (<leasehold::Attempt>::is_busy(this),); exact }
fn Attempt_is_Send(value: leasehold::Attempt) -> impl std::marker::Send { value }
fn Attempt_is_Sync(value: leasehold::Attempt) -> impl std::marker::Sync { value }
fn Attempt_is_Unpin(value: leasehold::Attempt) -> impl std::marker::Unpin { value }
fn Attempt_is_Debug(value: leasehold::Attempt) -> impl std::fmt::Debug { value }
use leasehold::Barrier as _;
fn Barrier(value: leasehold::Barrier) -> leasehold::Barrier { value }
fn Barrier_name<'this>(this: &'this leasehold::Barrier) -> (&'this str,) { let exact = (<leasehold::Barrier>::name(this),); exact }
fn Barrier_wait<'this>(this: &'this leasehold::Barrier) -> impl std::future::Future<Output = std::result::Result<(), leasehold::Error>> + Send { <leasehold::Barrier>::wait(this) }
fn Barrier_wait_within<'this>(this: &'this leasehold::Barrier, within: std::time::Duration) -> impl std::future::Future<Output = std::result::Result<bool, leasehold::Error>> + Send { <leasehold::Barrier>::wait_within(this, within) }
fn Barrier_is_Send(value: leasehold::Barrier) -> impl std::marker::Send { value }
fn Barrier_is_Sync(value: leasehold::Barrier) -> impl std::marker::Sync { value }
fn Barrier_is_Unpin(value: leasehold::Barrier) -> impl std::marker::Unpin { value }
fn Barrier_is_Clone(value: leasehold::Barrier) -> impl std::clone::Clone { value }
fn Barrier_is_Debug(value: leasehold::Barrier) -> impl std::fmt::Debug { value }
use leasehold::Busy as _;
fn Busy(value: leasehold::Busy) -> leasehold::Busy { value }
fn Busy_holder<'this>(this: &'this leasehold::Busy) -> (std::option::Option<&'this leasehold::Holder>,) { let exact = (<leasehold::Busy>::holder(this),); exact }
fn Busy_remaining<'this>(this: &'this leasehold::Busy) -> (leasehold::Remaining,) { let exact = (<leasehold::Busy>::remaining(this),); exact }
fn Busy_place<'this>(this: &'this leasehold::Busy) -> (std::option::Option<u64>,) { let exact = (<leasehold::Busy>::place(this),); exact }
fn Busy_is_queue_full<'this>(this: &'this leasehold::Busy) -> (bool,) { let exact = (<leasehold::Busy>::is_queue_full(this),); exact }
fn Busy_is_Send(value: leasehold::Busy) -> impl std::marker::Send { value }
fn Busy_is_Sync(value: leasehold::Busy) -> impl std::marker::Sync { value }
fn Busy_is_Unpin(value: leasehold::Busy) -> impl std::marker::Unpin { value }
fn Busy_is_UnwindSafe(value: leasehold::Busy) -> impl std::panic::UnwindSafe { value }
fn Busy_is_RefUnwindSafe(value: leasehold::Busy) -> impl std::panic::RefUnwindSafe { value }
fn Busy_is_Debug(value: leasehold::Busy) -> impl std::fmt::Debug { value }
fn Busy_is_Clone(value: leasehold::Busy) -> impl std::clone::Clone { value }
fn Busy_is_Display(value: leasehold::Busy) -> impl std::fmt::Display { value }
use leasehold::Client as _;
fn Client(value: leasehold::Client) -> leasehold::Client { value }
fn Client_connect(url: &str) -> impl std::future::Future<Output = std::result::Result<leasehold::Client, leasehold::Error>> + Send { <leasehold::Client>::connect(url) }
fn Client_builder(url: &str) -> (leasehold::ClientBuilder,) { let exact = (<leasehold::Client>::builder(url),); exact }
fn Client_builder_from_fred(client: &fred::clients::Client) -> (leasehold::ClientBuilder,) { let exact = (<leasehold::Client>::builder_from_fred(client),); exact }
fn Client_lock<'this>(this: &'this leasehold::Client, name: &str) -> (std::result::Result<leasehold::Lock, leasehold::Error>,) { let exact = (<leasehold::Client>::lock(this, name),); exact }
fn Client_rw_lock<'this>(this: &'this leasehold::Client, name: &str) -> (std::result::Result<leasehold::RwLock, leasehold::Error>,) { let exact = (<leasehold::Client>::rw_lock(this, name),); exact }
fn Client_semaphore<'this>(this: &'this leasehold::Client, name: &str, size: u32) -> (std::result::Result<leasehold::Semaphore, leasehold::Error>,) { let exact = (<leasehold::Client>::semaphore(this, name, size),); exact }
fn Client_latch<'this>(this: &'this leasehold::Client, name: &str) -> (std::result::Result<leasehold::Latch, leasehold::Error>,) { let exact = (<leasehold::Client>::latch(this, name),); exact }
fn Client_barrier<'this>(this: &'this leasehold::Client, name: &str, parties: u32) -> (std::result::Result<leasehold::Barrier, leasehold::Error>,) { let exact = (<leasehold::Client>::barrier(this, name, parties),); exact }
fn Client_all<'this, N>(this: &'this leasehold::Client, names: impl std::iter::IntoIterator<Item = N>) -> (std::result::Result<leasehold::AllLocks, leasehold::Error>,) where N: std::convert::AsRef<str> { let exact = (<leasehold::Client>::all::<N>(this, names),); exact }
fn Client_adopt<'this>(this: &'this leasehold::Client, given: &leasehold::HandOff) -> impl std::future::Future<Output = std::result::Result<leasehold::Guard, leasehold::Error>> + Send { <leasehold::Client>::adopt(this, given) }
fn Client_address<'this>(this: &'this leasehold::Client) -> (&'this str,) { let exact = (<leasehold::Client>::address(this),); exact }
fn Client_close_within<'this>(this: &'this leasehold::Client, within: std::time::Duration) -> impl std::future::Future<Output = ()> + Send { <leasehold::Client>::close_within(this, within) }
fn Client_is_Send(value: leasehold::Client) -> impl std::marker::Send { value }
fn Client_is_Sync(value: leasehold::Client) -> impl std::marker::Sync { value }
fn Client_is_Unpin(value: leasehold::Client) -> impl std::marker::Unpin { value }
fn Client_is_Clone(value: leasehold::Client) -> impl std::clone::Clone { value }
fn Client_is_Debug(value: leasehold::Client) -> impl std::fmt::Debug { value }
use leasehold::ClientBuilder as _;
fn ClientBuilder<C>(value: leasehold::ClientBuilder<C>) -> leasehold::ClientBuilder<C> { value }
fn ClientBuilder_2(value: leasehold::ClientBuilder) -> leasehold::ClientBuilder<leasehold::Client> { value }
fn ClientBuilder_connect(this: leasehold::ClientBuilder) -> impl std::future::Future<Output = std::result::Result<leasehold::Client, leasehold::Error>> + Send { <leasehold::ClientBuilder>::connect(this) }
fn ClientBuilder_settle(this: leasehold::ClientBuilder<leasehold::QuorumClient>, settle: std::time::Duration) -> (leasehold::ClientBuilder<leasehold::QuorumClient>,) { let exact = (<leasehold::ClientBuilder<leasehold::QuorumClient>>::settle(this, settle),); exact }
fn ClientBuilder_connect_2(this: leasehold::ClientBuilder<leasehold::QuorumClient>) -> impl std::future::Future<Output = std::result::Result<leasehold::QuorumClient, leasehold::Error>> + Send { <leasehold::ClientBuilder<leasehold::QuorumClient>>::connect(this) }
fn ClientBuilder_credentials<C>(this: leasehold::ClientBuilder<C>, user: &str, password: &str) -> (leasehold::ClientBuilder<C>,) { let exact = (<leasehold::ClientBuilder<C>>::credentials(this, user, password),); exact }
fn ClientBuilder_authorities<C>(this: leasehold::ClientBuilder<C>, pem: &[u8]) -> (leasehold::ClientBuilder<C>,) { let exact = (<leasehold::ClientBuilder<C>>::authorities(this, pem),); exact }
fn ClientBuilder_prefix<C>(this: leasehold::ClientBuilder<C>, prefix: &str) -> (leasehold::ClientBuilder<C>,) { let exact = (<leasehold::ClientBuilder<C>>::prefix(this, prefix),); exact }
fn ClientBuilder_label<C>(this: leasehold::ClientBuilder<C>, label: &str) -> (leasehold::ClientBuilder<C>,) { let exact = (<leasehold::ClientBuilder<C>>::label(this, label),); exact }
fn ClientBuilder_lease<C>(this: leasehold::ClientBuilder<C>, lease: std::time::Duration) -> (leasehold::ClientBuilder<C>,) { let exact = (<leasehold::ClientBuilder<C>>::lease(this, lease),); exact }
fn ClientBuilder_margin<C>(this: leasehold::ClientBuilder<C>, margin: std::time::Duration) -> (leasehold::ClientBuilder<C>,) { let exact = (<leasehold::ClientBuilder<C>>::margin(this, margin),); exact }
fn ClientBuilder_connect_timeout<C>(this: leasehold::ClientBuilder<C>, timeout: std::time::Duration) -> (leasehold::ClientBuilder<C>,) { let exact = (<leasehold::ClientBuilder<C>>::connect_timeout(this, timeout),); exact }
fn ClientBuilder_command_timeout<C>(this: leasehold::ClientBuilder<C>, timeout: std::time::Duration) -> (leasehold::ClientBuilder<C>,) { let exact = (<leasehold::ClientBuilder<C>>::command_timeout(this, timeout),); exact }
fn ClientBuilder_retry<C>(this: leasehold::ClientBuilder<C>, delay: std::time::Duration, cap: std::time::Duration, jitter: std::time::Duration) -> (leasehold::ClientBuilder<C>,) { let exact = (<leasehold::ClientBuilder<C>>::retry(this, delay, cap, jitter),); exact }
fn ClientBuilder_keep_counters<C>(this: leasehold::ClientBuilder<C>, keep: std::time::Duration) -> (leasehold::ClientBuilder<C>,) { let exact = (<leasehold::ClientBuilder<C>>::keep_counters(this, keep),); exact }
fn ClientBuilder_plain_tokens<C>(this: leasehold::ClientBuilder<C>) -> (leasehold::ClientBuilder<C>,) { let exact = (<leasehold::ClientBuilder<C>>::plain_tokens(this),); exact }
fn ClientBuilder_without_push<C>(this: leasehold::ClientBuilder<C>) -> (leasehold::ClientBuilder<C>,) { let exact = (<leasehold::ClientBuilder<C>>::without_push(this),); exact }
fn ClientBuilder_is_Send<C>(value: leasehold::ClientBuilder<C>) -> impl std::marker::Send { value }
fn ClientBuilder_is_Sync<C>(value: leasehold::ClientBuilder<C>) -> impl std::marker::Sync { value }
fn ClientBuilder_is_Unpin<C>(value: leasehold::ClientBuilder<C>) -> impl std::marker::Unpin { value }
fn ClientBuilder_is_Debug<C>(value: leasehold::ClientBuilder<C>) -> impl std::fmt::Debug { value }
use leasehold::ClientHolder as _;
fn ClientHolder(value: leasehold::ClientHolder) -> leasehold::ClientHolder { value }
fn ClientHolder_owner<'this>(this: &'this leasehold::ClientHolder) -> (&'this str,) { let exact = (<leasehold::ClientHolder>::owner(this),); exact }
fn ClientHolder_token<'this>(this: &'this leasehold::ClientHolder) -> (u64,) { let exact = (<leasehold::ClientHolder>::token(this),); exact }
fn ClientHolder_held_for<'this>(this: &'this leasehold::ClientHolder) -> (std::option::Option<std::time::Duration>,) { let exact = (<leasehold::ClientHolder>::held_for(this),); exact }
fn ClientHolder_since<'this>(this: &'this leasehold::ClientHolder) -> (std::option::Option<std::time::SystemTime>,) { let exact = (<leasehold::ClientHolder>::since(this),); exact }
fn ClientHolder_lease<'this>(this: &'this leasehold::ClientHolder) -> (std::option::Option<std::time::Duration>,) { let exact = (<leasehold::ClientHolder>::lease(this),); exact }
fn ClientHolder_label<'this>(this: &'this leasehold::ClientHolder) -> (std::option::Option<&'this str>,) { let exact = (<leasehold::ClientHolder>::label(this),); exact }
fn ClientHolder_host<'this>(this: &'this leasehold::ClientHolder) -> (std::option::Option<&'this str>,) { let exact = (<leasehold::ClientHolder>::host(this),); exact }
fn ClientHolder_process<'this>(this: &'this leasehold::ClientHolder) -> (std::option::Option<u32>,) { let exact = (<leasehold::ClientHolder>::process(this),); exact }
fn ClientHolder_is_Send(value: leasehold::ClientHolder) -> impl std::marker::Send { value }
fn ClientHolder_is_Sync(value: leasehold::ClientHolder) -> impl std::marker::Sync { value }
fn ClientHolder_is_Unpin(value: leasehold::ClientHolder) -> impl std::marker::Unpin { value }
fn ClientHolder_is_UnwindSafe(value: leasehold::ClientHolder) -> impl std::panic::UnwindSafe { value }
fn ClientHolder_is_RefUnwindSafe(value: leasehold::ClientHolder) -> impl std::panic::RefUnwindSafe { value }
fn ClientHolder_is_Debug(value: leasehold::ClientHolder) -> impl std::fmt::Debug { value }
fn ClientHolder_is_Clone(value: leasehold::ClientHolder) -> impl std::clone::Clone { value }
fn ClientHolder_is_PartialEq(value: leasehold::ClientHolder) -> impl std::cmp::PartialEq { value }
fn ClientHolder_is_Eq(value: leasehold::ClientHolder) -> impl std::cmp::Eq { value }
fn ClientHolder_is_Display(value: leasehold::ClientHolder) -> impl std::fmt::Display { value }
use leasehold::Done as _;
fn Done<T>(value: leasehold::Done<T>) -> leasehold::Done<T> { value }
fn Done_2<T>(value: leasehold::Done<T>) -> (T,) { let leasehold::Done { output: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Done_3<T>(value: leasehold::Done<T>) -> (std::result::Result<leasehold::Outcome, leasehold::Error>,) { let leasehold::Done { release: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Done_is_Send<T>(value: leasehold::Done<T>) -> impl std::marker::Send where T: std::marker::Send { value }
fn Done_is_Sync<T>(value: leasehold::Done<T>) -> impl std::marker::Sync where T: std::marker::Sync { value }
fn Done_is_Unpin<T>(value: leasehold::Done<T>) -> impl std::marker::Unpin where T: std::marker::Unpin { value }
fn Done_is_UnwindSafe<T>(value: leasehold::Done<T>) -> impl std::panic::UnwindSafe where T: std::panic::UnwindSafe { value }
fn Done_is_RefUnwindSafe<T>(value: leasehold::Done<T>) -> impl std::panic::RefUnwindSafe where T: std::panic::RefUnwindSafe { value }
fn Done_is_Debug<T>(value: leasehold::Done<T>) -> impl std::fmt::Debug where T: std::fmt::Debug { value }
use leasehold::Error as _;
fn Error(value: leasehold::Error) -> leasehold::Error { value }
fn Error_kind<'this>(this: &'this leasehold::Error) -> (leasehold::ErrorKind,) { let exact = (<leasehold::Error>::kind(this),); exact }
fn Error_lock<'this>(this: &'this leasehold::Error) -> (std::option::Option<&'this str>,) { let exact = (<leasehold::Error>::lock(this),); exact }
fn Error_phase<'this>(this: &'this leasehold::Error) -> (std::option::Option<leasehold::Phase>,) { let exact = (<leasehold::Error>::phase(this),); exact }
fn Error_address<'this>(this: &'this leasehold::Error) -> (std::option::Option<&'this str>,) { let exact = (<leasehold::Error>::address(this),); exact }
fn Error_elapsed<'this>(this: &'this leasehold::Error) -> (std::option::Option<std::time::Duration>,) { let exact = (<leasehold::Error>::elapsed(this),); exact }
fn Error_lost_reason<'this>(this: &'this leasehold::Error) -> (std::option::Option<leasehold::LostReason>,) { let exact = (<leasehold::Error>::lost_reason(this),); exact }
fn Error_may_have_changed_server<'this>(this: &'this leasehold::Error) -> (bool,) { let exact = (<leasehold::Error>::may_have_changed_server(this),); exact }
fn Error_is_Send(value: leasehold::Error) -> impl std::marker::Send { value }
fn Error_is_Sync(value: leasehold::Error) -> impl std::marker::Sync { value }
fn Error_is_Unpin(value: leasehold::Error) -> impl std::marker::Unpin { value }
fn Error_is_UnwindSafe(value: leasehold::Error) -> impl std::panic::UnwindSafe { value }
fn Error_is_RefUnwindSafe(value: leasehold::Error) -> impl std::panic::RefUnwindSafe { value }
fn Error_is_Clone(value: leasehold::Error) -> impl std::clone::Clone { value }
fn Error_is_From(value: leasehold::Error) -> impl std::convert::From<leasehold::LostReason> { value }
fn Error_is_Display(value: leasehold::Error) -> impl std::fmt::Display { value }
fn Error_is_Debug(value: leasehold::Error) -> impl std::fmt::Debug { value }
fn Error_is_Error(value: leasehold::Error) -> impl std::error::Error { value }
use leasehold::ErrorKind as _;
fn ErrorKind(value: leasehold::ErrorKind) -> leasehold::ErrorKind { value }
fn ErrorKind_2() -> leasehold::ErrorKind { leasehold::ErrorKind::Invalid }
fn ErrorKind_3() -> leasehold::ErrorKind { leasehold::ErrorKind::Unavailable }
fn ErrorKind_4() -> leasehold::ErrorKind { leasehold::ErrorKind::TimedOut }
fn ErrorKind_5() -> leasehold::ErrorKind { leasehold::ErrorKind::Denied }
fn ErrorKind_6() -> leasehold::ErrorKind { leasehold::ErrorKind::WrongKind }
fn ErrorKind_7() -> leasehold::ErrorKind { leasehold::ErrorKind::Foreign }
fn ErrorKind_8() -> leasehold::ErrorKind { leasehold::ErrorKind::ServerFull }
fn ErrorKind_9() -> leasehold::ErrorKind { leasehold::ErrorKind::QueueFull }
fn ErrorKind_10() -> leasehold::ErrorKind { leasehold::ErrorKind::Closed }
fn ErrorKind_11() -> leasehold::ErrorKind { leasehold::ErrorKind::Lost }
fn ErrorKind_12() -> leasehold::ErrorKind { leasehold::ErrorKind::Protocol }
fn ErrorKind_is_Send(value: leasehold::ErrorKind) -> impl std::marker::Send { value }
fn ErrorKind_is_Sync(value: leasehold::ErrorKind) -> impl std::marker::Sync { value }
fn ErrorKind_is_Unpin(value: leasehold::ErrorKind) -> impl std::marker::Unpin { value }
fn ErrorKind_is_UnwindSafe(value: leasehold::ErrorKind) -> impl std::panic::UnwindSafe { value }
fn ErrorKind_is_RefUnwindSafe(value: leasehold::ErrorKind) -> impl std::panic::RefUnwindSafe { value }
fn ErrorKind_is_Debug(value: leasehold::ErrorKind) -> impl std::fmt::Debug { value }
fn ErrorKind_is_Clone(value: leasehold::ErrorKind) -> impl std::clone::Clone { value }
fn ErrorKind_is_Copy(value: leasehold::ErrorKind) -> impl std::marker::Copy { value }
fn ErrorKind_is_PartialEq(value: leasehold::ErrorKind) -> impl std::cmp::PartialEq { value }
fn ErrorKind_is_Eq(value: leasehold::ErrorKind) -> impl std::cmp::Eq { value }
fn ErrorKind_is_Hash(value: leasehold::ErrorKind) -> impl std::hash::Hash { value }
use leasehold::Evicted as _;
fn Evicted(value: leasehold::Evicted) -> leasehold::Evicted { value }
fn Evicted_2() -> leasehold::Evicted { leasehold::Evicted::Freed }
fn Evicted_3() -> leasehold::Evicted { leasehold::Evicted::Changed }
fn Evicted_is_Send(value: leasehold::Evicted) -> impl std::marker::Send { value }
fn Evicted_is_Sync(value: leasehold::Evicted) -> impl std::marker::Sync { value }
fn Evicted_is_Unpin(value: leasehold::Evicted) -> impl std::marker::Unpin { value }
fn Evicted_is_UnwindSafe(value: leasehold::Evicted) -> impl std::panic::UnwindSafe { value }
fn Evicted_is_RefUnwindSafe(value: leasehold::Evicted) -> impl std::panic::RefUnwindSafe { value }
fn Evicted_is_Debug(value: leasehold::Evicted) -> impl std::fmt::Debug { value }
fn Evicted_is_Clone(value: leasehold::Evicted) -> impl std::clone::Clone { value }
fn Evicted_is_Copy(value: leasehold::Evicted) -> impl std::marker::Copy { value }
fn Evicted_is_PartialEq(value: leasehold::Evicted) -> impl std::cmp::PartialEq { value }
fn Evicted_is_Eq(value: leasehold::Evicted) -> impl std::cmp::Eq { value }
use leasehold::Guard as _;
fn Guard(value: leasehold::Guard) -> leasehold::Guard { value }
fn Guard_held<'this>(this: &'this leasehold::Guard) -> (leasehold::Held,) { let exact = (<leasehold::Guard>::held(this),); exact }
fn Guard_reenter<'this>(this: &'this leasehold::Guard) -> (leasehold::Guard,) { let exact = (<leasehold::Guard>::reenter(this),); exact }
fn Guard_owner<'this>(this: &'this leasehold::Guard) -> (leasehold::Owner,) { let exact = (<leasehold::Guard>::owner(this),); exact }
fn Guard_extend_to<'this>(this: &'this leasehold::Guard, duration: std::time::Duration) -> impl std::future::Future<Output = std::result::Result<std::time::Duration, leasehold::Error>> + Send { <leasehold::Guard>::extend_to(this, duration) }
fn Guard_hand_off<'this>(this: &'this leasehold::Guard) -> (std::result::Result<leasehold::HandOff, leasehold::Error>,) { let exact = (<leasehold::Guard>::hand_off(this),); exact }
fn Guard_release(this: leasehold::Guard) -> impl std::future::Future<Output = std::result::Result<leasehold::Outcome, leasehold::Error>> + Send { <leasehold::Guard>::release(this) }
fn Guard_downgrade<'this>(this: &'this leasehold::Guard) -> impl std::future::Future<Output = std::result::Result<(), leasehold::Error>> + Send { <leasehold::Guard>::downgrade(this) }
fn Guard_upgrade<'this>(this: &'this leasehold::Guard) -> impl std::future::Future<Output = std::result::Result<bool, leasehold::Error>> + Send { <leasehold::Guard>::upgrade(this) }
fn Guard_is_Send(value: leasehold::Guard) -> impl std::marker::Send { value }
fn Guard_is_Sync(value: leasehold::Guard) -> impl std::marker::Sync { value }
fn Guard_is_Unpin(value: leasehold::Guard) -> impl std::marker::Unpin { value }
fn Guard_is_Deref(value: leasehold::Guard) -> impl std::ops::Deref<Target = leasehold::Held> { value }
fn Guard_is_Debug(value: leasehold::Guard) -> impl std::fmt::Debug { value }
fn Guard_is_Holding(value: leasehold::Guard) -> impl leasehold_fencing::Holding { value }
fn Guard_is_Reissue(value: leasehold::Guard) -> impl leasehold_fencing::Reissue<Error = leasehold::Error> { value }
use leasehold::HandOff as _;
fn HandOff(value: leasehold::HandOff) -> leasehold::HandOff { value }
fn HandOff_lock<'this>(this: &'this leasehold::HandOff) -> (&'this str,) { let exact = (<leasehold::HandOff>::lock(this),); exact }
fn HandOff_token<'this>(this: &'this leasehold::HandOff) -> (&'this leasehold_fencing::Token,) { let exact = (<leasehold::HandOff>::token(this),); exact }
fn HandOff_remaining<'this>(this: &'this leasehold::HandOff) -> (std::time::Duration,) { let exact = (<leasehold::HandOff>::remaining(this),); exact }
fn HandOff_is_Send(value: leasehold::HandOff) -> impl std::marker::Send { value }
fn HandOff_is_Sync(value: leasehold::HandOff) -> impl std::marker::Sync { value }
fn HandOff_is_Unpin(value: leasehold::HandOff) -> impl std::marker::Unpin { value }
fn HandOff_is_UnwindSafe(value: leasehold::HandOff) -> impl std::panic::UnwindSafe { value }
fn HandOff_is_RefUnwindSafe(value: leasehold::HandOff) -> impl std::panic::RefUnwindSafe { value }
fn HandOff_is_Clone(value: leasehold::HandOff) -> impl std::clone::Clone { value }
fn HandOff_is_PartialEq(value: leasehold::HandOff) -> impl std::cmp::PartialEq { value }
fn HandOff_is_Eq(value: leasehold::HandOff) -> impl std::cmp::Eq { value }
fn HandOff_is_Display(value: leasehold::HandOff) -> impl std::fmt::Display { value }
fn HandOff_is_Debug(value: leasehold::HandOff) -> impl std::fmt::Debug { value }
fn HandOff_is_FromStr(value: leasehold::HandOff) -> impl std::str::FromStr<Err = leasehold::Error> { value }
fn HandOff_is_Serialize(value: leasehold::HandOff) -> impl serde::Serialize { value }
fn HandOff_is_Deserialize<'de>(value: leasehold::HandOff) -> impl serde::Deserialize<'de> { value }
use leasehold::Held as _;
fn Held(value: leasehold::Held) -> leasehold::Held { value }
fn Held_lock<'this>(this: &'this leasehold::Held) -> (&'this str,) { let exact = (<leasehold::Held>::lock(this),); exact }
fn Held_owner_id<'this>(this: &'this leasehold::Held) -> (std::string::String,) { let exact = (<leasehold::Held>::owner_id(this),); exact }
fn Held_token<'this>(this: &'this leasehold::Held) -> (leasehold_fencing::Token,) { let exact = (<leasehold::Held>::token(this),); exact }
fn Held_is_held<'this>(this: &'this leasehold::Held) -> (bool,) { let exact = (<leasehold::Held>::is_held(this),); exact }
fn Held_remaining<'this>(this: &'this leasehold::Held) -> (std::time::Duration,) { let exact = (<leasehold::Held>::remaining(this),); exact }
fn Held_state<'this>(this: &'this leasehold::Held) -> (leasehold::HoldState,) { let exact = (<leasehold::Held>::state(this),); exact }
fn Held_states<'this>(this: &'this leasehold::Held) -> (leasehold::States,) { let exact = (<leasehold::Held>::states(this),); exact }
fn Held_cancellation_token<'this>(this: &'this leasehold::Held) -> (tokio_util::sync::CancellationToken,) { let exact = (<leasehold::Held>::cancellation_token(this),); exact }
fn Held_lost<'this>(this: &'this leasehold::Held) -> impl std::future::Future<Output = leasehold::LostReason> + Send { <leasehold::Held>::lost(this) }
fn Held_confirm<'this>(this: &'this leasehold::Held) -> impl std::future::Future<Output = std::result::Result<std::time::Duration, leasehold::Error>> + Send { <leasehold::Held>::confirm(this) }
fn Held_timeout<'this, F>(this: &'this leasehold::Held, work: F) -> impl std::future::Future<Output = std::result::Result<F::Output, leasehold::LostReason>> where F: std::future::Future { <leasehold::Held>::timeout::<F>(this, work) }
fn Held_timeout_is_Send<'this, F>(this: &'this leasehold::Held, work: F) -> impl std::future::Future<Output = std::result::Result<F::Output, leasehold::LostReason>> + Send where F: std::future::Future, F: Send, F::Output: Send { <leasehold::Held>::timeout::<F>(this, work) }
fn Held_scope<'this, F>(this: &'this leasehold::Held, work: F) -> impl std::future::Future<Output = F::Output> where F: std::future::Future { <leasehold::Held>::scope::<F>(this, work) }
fn Held_scope_is_Send<'this, F>(this: &'this leasehold::Held, work: F) -> impl std::future::Future<Output = F::Output> + Send where F: std::future::Future, F: Send, F::Output: Send { <leasehold::Held>::scope::<F>(this, work) }
fn Held_is_Send(value: leasehold::Held) -> impl std::marker::Send { value }
fn Held_is_Sync(value: leasehold::Held) -> impl std::marker::Sync { value }
fn Held_is_Unpin(value: leasehold::Held) -> impl std::marker::Unpin { value }
fn Held_is_Clone(value: leasehold::Held) -> impl std::clone::Clone { value }
fn Held_is_Debug(value: leasehold::Held) -> impl std::fmt::Debug { value }
fn Held_is_Holding(value: leasehold::Held) -> impl leasehold_fencing::Holding { value }
fn Held_is_Reissue(value: leasehold::Held) -> impl leasehold_fencing::Reissue<Error = leasehold::Error> { value }
use leasehold::HoldState as _;
fn HoldState(value: leasehold::HoldState) -> leasehold::HoldState { value }
fn HoldState_2() -> leasehold::HoldState { leasehold::HoldState::Safe }
fn HoldState_3(value: leasehold::HoldState) -> (std::time::Duration,) { let leasehold::HoldState::AtRisk { remaining: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn HoldState_4(remaining: std::time::Duration) -> leasehold::HoldState { leasehold::HoldState::AtRisk { remaining } }
fn HoldState_5(value: leasehold::HoldState) -> (leasehold::LostReason,) { let leasehold::HoldState::Lost { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn HoldState_6(field0: leasehold::LostReason) -> leasehold::HoldState { leasehold::HoldState::Lost(field0) }
fn HoldState_7() -> leasehold::HoldState { leasehold::HoldState::Released }
fn HoldState_is_at_risk<'this>(this: &'this leasehold::HoldState) -> (bool,) { let exact = (<leasehold::HoldState>::is_at_risk(this),); exact }
fn HoldState_is_lost<'this>(this: &'this leasehold::HoldState) -> (bool,) { let exact = (<leasehold::HoldState>::is_lost(this),); exact }
fn HoldState_is_Send(value: leasehold::HoldState) -> impl std::marker::Send { value }
fn HoldState_is_Sync(value: leasehold::HoldState) -> impl std::marker::Sync { value }
fn HoldState_is_Unpin(value: leasehold::HoldState) -> impl std::marker::Unpin { value }
fn HoldState_is_UnwindSafe(value: leasehold::HoldState) -> impl std::panic::UnwindSafe { value }
fn HoldState_is_RefUnwindSafe(value: leasehold::HoldState) -> impl std::panic::RefUnwindSafe { value }
fn HoldState_is_Debug(value: leasehold::HoldState) -> impl std::fmt::Debug { value }
fn HoldState_is_Clone(value: leasehold::HoldState) -> impl std::clone::Clone { value }
fn HoldState_is_Copy(value: leasehold::HoldState) -> impl std::marker::Copy { value }
fn HoldState_is_PartialEq(value: leasehold::HoldState) -> impl std::cmp::PartialEq { value }
fn HoldState_is_Eq(value: leasehold::HoldState) -> impl std::cmp::Eq { value }
use leasehold::Holder as _;
fn Holder(value: leasehold::Holder) -> leasehold::Holder { value }
fn Holder_2(value: leasehold::Holder) -> (leasehold::ClientHolder,) { let leasehold::Holder::Client { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Holder_3(field0: leasehold::ClientHolder) -> leasehold::Holder { leasehold::Holder::Client(field0) }
fn Holder_4(value: leasehold::Holder) -> (leasehold::ClientHolder,) { let leasehold::Holder::Resting { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Holder_5(field0: leasehold::ClientHolder) -> leasehold::Holder { leasehold::Holder::Resting(field0) }
fn Holder_6(value: leasehold::Holder) -> (std::string::String,) { let leasehold::Holder::Foreign { kind: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Holder_7(kind: std::string::String) -> leasehold::Holder { leasehold::Holder::Foreign { kind } }
fn Holder_8() -> leasehold::Holder { leasehold::Holder::Several }
fn Holder_client<'this>(this: &'this leasehold::Holder) -> (std::option::Option<&'this leasehold::ClientHolder>,) { let exact = (<leasehold::Holder>::client(this),); exact }
fn Holder_is_Send(value: leasehold::Holder) -> impl std::marker::Send { value }
fn Holder_is_Sync(value: leasehold::Holder) -> impl std::marker::Sync { value }
fn Holder_is_Unpin(value: leasehold::Holder) -> impl std::marker::Unpin { value }
fn Holder_is_UnwindSafe(value: leasehold::Holder) -> impl std::panic::UnwindSafe { value }
fn Holder_is_RefUnwindSafe(value: leasehold::Holder) -> impl std::panic::RefUnwindSafe { value }
fn Holder_is_Debug(value: leasehold::Holder) -> impl std::fmt::Debug { value }
fn Holder_is_Clone(value: leasehold::Holder) -> impl std::clone::Clone { value }
fn Holder_is_PartialEq(value: leasehold::Holder) -> impl std::cmp::PartialEq { value }
fn Holder_is_Eq(value: leasehold::Holder) -> impl std::cmp::Eq { value }
fn Holder_is_Display(value: leasehold::Holder) -> impl std::fmt::Display { value }
use leasehold::Latch as _;
fn Latch(value: leasehold::Latch) -> leasehold::Latch { value }
fn Latch_name<'this>(this: &'this leasehold::Latch) -> (&'this str,) { let exact = (<leasehold::Latch>::name(this),); exact }
fn Latch_opens_after(this: leasehold::Latch, life: std::time::Duration) -> (std::result::Result<leasehold::Latch, leasehold::Error>,) { let exact = (<leasehold::Latch>::opens_after(this, life),); exact }
fn Latch_close<'this>(this: &'this leasehold::Latch, count: u32) -> impl std::future::Future<Output = std::result::Result<bool, leasehold::Error>> + Send { <leasehold::Latch>::close(this, count) }
fn Latch_count_down<'this>(this: &'this leasehold::Latch) -> impl std::future::Future<Output = std::result::Result<u64, leasehold::Error>> + Send { <leasehold::Latch>::count_down(this) }
fn Latch_count_down_by<'this>(this: &'this leasehold::Latch, count: u32) -> impl std::future::Future<Output = std::result::Result<u64, leasehold::Error>> + Send { <leasehold::Latch>::count_down_by(this, count) }
fn Latch_count<'this>(this: &'this leasehold::Latch) -> impl std::future::Future<Output = std::result::Result<u64, leasehold::Error>> + Send { <leasehold::Latch>::count(this) }
fn Latch_wait<'this>(this: &'this leasehold::Latch) -> impl std::future::Future<Output = std::result::Result<(), leasehold::Error>> + Send { <leasehold::Latch>::wait(this) }
fn Latch_wait_within<'this>(this: &'this leasehold::Latch, within: std::time::Duration) -> impl std::future::Future<Output = std::result::Result<bool, leasehold::Error>> + Send { <leasehold::Latch>::wait_within(this, within) }
fn Latch_is_Send(value: leasehold::Latch) -> impl std::marker::Send { value }
fn Latch_is_Sync(value: leasehold::Latch) -> impl std::marker::Sync { value }
fn Latch_is_Unpin(value: leasehold::Latch) -> impl std::marker::Unpin { value }
fn Latch_is_Clone(value: leasehold::Latch) -> impl std::clone::Clone { value }
fn Latch_is_Debug(value: leasehold::Latch) -> impl std::fmt::Debug { value }
use leasehold::Lock as _;
fn Lock(value: leasehold::Lock) -> leasehold::Lock { value }
fn Lock_renewed(this: leasehold::Lock, lease: std::time::Duration) -> (std::result::Result<leasehold::Lock, leasehold::Error>,) { let exact = (<leasehold::Lock>::renewed(this, lease),); exact }
fn Lock_fixed(this: leasehold::Lock, lease: std::time::Duration) -> (std::result::Result<leasehold::Lock, leasehold::Error>,) { let exact = (<leasehold::Lock>::fixed(this, lease),); exact }
fn Lock_max_hold(this: leasehold::Lock, limit: std::time::Duration) -> (std::result::Result<leasehold::Lock, leasehold::Error>,) { let exact = (<leasehold::Lock>::max_hold(this, limit),); exact }
fn Lock_min_hold(this: leasehold::Lock, shortest: std::time::Duration) -> (std::result::Result<leasehold::Lock, leasehold::Error>,) { let exact = (<leasehold::Lock>::min_hold(this, shortest),); exact }
fn Lock_max_waiters(this: leasehold::Lock, limit: u32) -> (std::result::Result<leasehold::Lock, leasehold::Error>,) { let exact = (<leasehold::Lock>::max_waiters(this, limit),); exact }
fn Lock_confirm_first(this: leasehold::Lock) -> (leasehold::Lock,) { let exact = (<leasehold::Lock>::confirm_first(this),); exact }
fn Lock_label(this: leasehold::Lock, label: &str) -> (std::result::Result<leasehold::Lock, leasehold::Error>,) { let exact = (<leasehold::Lock>::label(this, label),); exact }
fn Lock_anonymous(this: leasehold::Lock) -> (leasehold::Lock,) { let exact = (<leasehold::Lock>::anonymous(this),); exact }
fn Lock_on_wait(this: leasehold::Lock, tell: impl std::ops::Fn(&leasehold::Busy) + std::marker::Send + std::marker::Sync + 'static) -> (leasehold::Lock,) { let exact = (<leasehold::Lock>::on_wait(this, tell),); exact }
fn Lock_metrics_class(this: leasehold::Lock, class: &str) -> (leasehold::Lock,) { let exact = (<leasehold::Lock>::metrics_class(this, class),); exact }
fn Lock_name<'this>(this: &'this leasehold::Lock) -> (&'this str,) { let exact = (<leasehold::Lock>::name(this),); exact }
fn Lock_try_acquire<'this>(this: &'this leasehold::Lock) -> impl std::future::Future<Output = std::result::Result<leasehold::Attempt, leasehold::Error>> + Send { <leasehold::Lock>::try_acquire(this) }
fn Lock_acquire<'this>(this: &'this leasehold::Lock) -> impl std::future::Future<Output = std::result::Result<leasehold::Guard, leasehold::Error>> + Send { <leasehold::Lock>::acquire(this) }
fn Lock_acquire_within<'this>(this: &'this leasehold::Lock, within: std::time::Duration) -> impl std::future::Future<Output = std::result::Result<leasehold::Attempt, leasehold::Error>> + Send { <leasehold::Lock>::acquire_within(this, within) }
fn Lock_acquire_as<'this>(this: &'this leasehold::Lock, owner: &leasehold::Owner) -> (std::result::Result<leasehold::Guard, leasehold::Error>,) { let exact = (<leasehold::Lock>::acquire_as(this, owner),); exact }
fn Lock_adopt<'this>(this: &'this leasehold::Lock, given: &leasehold::HandOff) -> impl std::future::Future<Output = std::result::Result<leasehold::Guard, leasehold::Error>> + Send { <leasehold::Lock>::adopt(this, given) }
fn Lock_wait_until_free<'this>(this: &'this leasehold::Lock) -> impl std::future::Future<Output = std::result::Result<(), leasehold::Error>> + Send { <leasehold::Lock>::wait_until_free(this) }
fn Lock_inspect<'this>(this: &'this leasehold::Lock) -> impl std::future::Future<Output = std::result::Result<leasehold::Seen, leasehold::Error>> + Send { <leasehold::Lock>::inspect(this) }
fn Lock_force_release<'this>(this: &'this leasehold::Lock, seen: &leasehold::Seen) -> impl std::future::Future<Output = std::result::Result<leasehold::Evicted, leasehold::Error>> + Send { <leasehold::Lock>::force_release(this, seen) }
fn Lock_run<'this, F, W>(this: &'this leasehold::Lock, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future { <leasehold::Lock>::run::<F, W>(this, work) }
fn Lock_run_is_Send<'this, F, W>(this: &'this leasehold::Lock, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> + Send where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future, F: Send, W: Send, W::Output: Send { <leasehold::Lock>::run::<F, W>(this, work) }
fn Lock_is_Send(value: leasehold::Lock) -> impl std::marker::Send { value }
fn Lock_is_Sync(value: leasehold::Lock) -> impl std::marker::Sync { value }
fn Lock_is_Unpin(value: leasehold::Lock) -> impl std::marker::Unpin { value }
fn Lock_is_Clone(value: leasehold::Lock) -> impl std::clone::Clone { value }
fn Lock_is_Debug(value: leasehold::Lock) -> impl std::fmt::Debug { value }
use leasehold::LostReason as _;
fn LostReason(value: leasehold::LostReason) -> leasehold::LostReason { value }
fn LostReason_2() -> leasehold::LostReason { leasehold::LostReason::Expired }
fn LostReason_3() -> leasehold::LostReason { leasehold::LostReason::Unreachable }
fn LostReason_4() -> leasehold::LostReason { leasehold::LostReason::Taken }
fn LostReason_5() -> leasehold::LostReason { leasehold::LostReason::Gone }
fn LostReason_6() -> leasehold::LostReason { leasehold::LostReason::MaxHold }
fn LostReason_7() -> leasehold::LostReason { leasehold::LostReason::Closed }
fn LostReason_8() -> leasehold::LostReason { leasehold::LostReason::Released }
fn LostReason_is_Send(value: leasehold::LostReason) -> impl std::marker::Send { value }
fn LostReason_is_Sync(value: leasehold::LostReason) -> impl std::marker::Sync { value }
fn LostReason_is_Unpin(value: leasehold::LostReason) -> impl std::marker::Unpin { value }
fn LostReason_is_UnwindSafe(value: leasehold::LostReason) -> impl std::panic::UnwindSafe { value }
fn LostReason_is_RefUnwindSafe(value: leasehold::LostReason) -> impl std::panic::RefUnwindSafe { value }
fn LostReason_is_Debug(value: leasehold::LostReason) -> impl std::fmt::Debug { value }
fn LostReason_is_Clone(value: leasehold::LostReason) -> impl std::clone::Clone { value }
fn LostReason_is_Copy(value: leasehold::LostReason) -> impl std::marker::Copy { value }
fn LostReason_is_PartialEq(value: leasehold::LostReason) -> impl std::cmp::PartialEq { value }
fn LostReason_is_Eq(value: leasehold::LostReason) -> impl std::cmp::Eq { value }
fn LostReason_is_Hash(value: leasehold::LostReason) -> impl std::hash::Hash { value }
fn LostReason_is_Display(value: leasehold::LostReason) -> impl std::fmt::Display { value }
fn LostReason_is_Error(value: leasehold::LostReason) -> impl std::error::Error { value }
use leasehold::Outcome as _;
fn Outcome(value: leasehold::Outcome) -> leasehold::Outcome { value }
fn Outcome_2() -> leasehold::Outcome { leasehold::Outcome::Released }
fn Outcome_3(value: leasehold::Outcome) -> (leasehold::LostReason,) { let leasehold::Outcome::Lost { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Outcome_4(field0: leasehold::LostReason) -> leasehold::Outcome { leasehold::Outcome::Lost(field0) }
fn Outcome_5() -> leasehold::Outcome { leasehold::Outcome::Unknown }
fn Outcome_6() -> leasehold::Outcome { leasehold::Outcome::StillHeld }
fn Outcome_is_Send(value: leasehold::Outcome) -> impl std::marker::Send { value }
fn Outcome_is_Sync(value: leasehold::Outcome) -> impl std::marker::Sync { value }
fn Outcome_is_Unpin(value: leasehold::Outcome) -> impl std::marker::Unpin { value }
fn Outcome_is_UnwindSafe(value: leasehold::Outcome) -> impl std::panic::UnwindSafe { value }
fn Outcome_is_RefUnwindSafe(value: leasehold::Outcome) -> impl std::panic::RefUnwindSafe { value }
fn Outcome_is_Debug(value: leasehold::Outcome) -> impl std::fmt::Debug { value }
fn Outcome_is_Clone(value: leasehold::Outcome) -> impl std::clone::Clone { value }
fn Outcome_is_Copy(value: leasehold::Outcome) -> impl std::marker::Copy { value }
fn Outcome_is_PartialEq(value: leasehold::Outcome) -> impl std::cmp::PartialEq { value }
fn Outcome_is_Eq(value: leasehold::Outcome) -> impl std::cmp::Eq { value }
fn Outcome_is_Hash(value: leasehold::Outcome) -> impl std::hash::Hash { value }
use leasehold::Owner as _;
fn Owner(value: leasehold::Owner) -> leasehold::Owner { value }
fn Owner_lock<'this>(this: &'this leasehold::Owner) -> (&'this str,) { let exact = (<leasehold::Owner>::lock(this),); exact }
fn Owner_is_Send(value: leasehold::Owner) -> impl std::marker::Send { value }
fn Owner_is_Sync(value: leasehold::Owner) -> impl std::marker::Sync { value }
fn Owner_is_Unpin(value: leasehold::Owner) -> impl std::marker::Unpin { value }
fn Owner_is_Debug(value: leasehold::Owner) -> impl std::fmt::Debug { value }
fn Owner_is_Clone(value: leasehold::Owner) -> impl std::clone::Clone { value }
use leasehold::Phase as _;
fn Phase(value: leasehold::Phase) -> leasehold::Phase { value }
fn Phase_2() -> leasehold::Phase { leasehold::Phase::Connect }
fn Phase_3() -> leasehold::Phase { leasehold::Phase::Subscribe }
fn Phase_4() -> leasehold::Phase { leasehold::Phase::Acquire }
fn Phase_5() -> leasehold::Phase { leasehold::Phase::Wait }
fn Phase_6() -> leasehold::Phase { leasehold::Phase::Claim }
fn Phase_7() -> leasehold::Phase { leasehold::Phase::Renew }
fn Phase_8() -> leasehold::Phase { leasehold::Phase::Change }
fn Phase_9() -> leasehold::Phase { leasehold::Phase::Release }
fn Phase_10() -> leasehold::Phase { leasehold::Phase::Inspect }
fn Phase_is_Send(value: leasehold::Phase) -> impl std::marker::Send { value }
fn Phase_is_Sync(value: leasehold::Phase) -> impl std::marker::Sync { value }
fn Phase_is_Unpin(value: leasehold::Phase) -> impl std::marker::Unpin { value }
fn Phase_is_UnwindSafe(value: leasehold::Phase) -> impl std::panic::UnwindSafe { value }
fn Phase_is_RefUnwindSafe(value: leasehold::Phase) -> impl std::panic::RefUnwindSafe { value }
fn Phase_is_Debug(value: leasehold::Phase) -> impl std::fmt::Debug { value }
fn Phase_is_Clone(value: leasehold::Phase) -> impl std::clone::Clone { value }
fn Phase_is_Copy(value: leasehold::Phase) -> impl std::marker::Copy { value }
fn Phase_is_PartialEq(value: leasehold::Phase) -> impl std::cmp::PartialEq { value }
fn Phase_is_Eq(value: leasehold::Phase) -> impl std::cmp::Eq { value }
fn Phase_is_Hash(value: leasehold::Phase) -> impl std::hash::Hash { value }
fn Phase_is_Display(value: leasehold::Phase) -> impl std::fmt::Display { value }
use leasehold::QuorumClient as _;
fn QuorumClient(value: leasehold::QuorumClient) -> leasehold::QuorumClient { value }
fn QuorumClient_connect<U>(urls: impl std::iter::IntoIterator<Item = U>) -> impl std::future::Future<Output = std::result::Result<leasehold::QuorumClient, leasehold::Error>> where U: std::convert::AsRef<str> { <leasehold::QuorumClient>::connect::<U>(urls) }
fn QuorumClient_connect_is_Send<U>(urls: impl std::iter::IntoIterator<Item = U, IntoIter: Send> + Send) -> impl std::future::Future<Output = std::result::Result<leasehold::QuorumClient, leasehold::Error>> + Send where U: std::convert::AsRef<str>, U: Send { <leasehold::QuorumClient>::connect::<U>(urls) }
fn QuorumClient_builder<U>(urls: impl std::iter::IntoIterator<Item = U>) -> (leasehold::ClientBuilder<leasehold::QuorumClient>,) where U: std::convert::AsRef<str> { let exact = (<leasehold::QuorumClient>::builder::<U>(urls),); exact }
fn QuorumClient_lock<'this>(this: &'this leasehold::QuorumClient, name: &str) -> (std::result::Result<leasehold::Lock, leasehold::Error>,) { let exact = (<leasehold::QuorumClient>::lock(this, name),); exact }
fn QuorumClient_addresses<'this>(this: &'this leasehold::QuorumClient) -> (&'this str,) { let exact = (<leasehold::QuorumClient>::addresses(this),); exact }
fn QuorumClient_close_within<'this>(this: &'this leasehold::QuorumClient, within: std::time::Duration) -> impl std::future::Future<Output = ()> + Send { <leasehold::QuorumClient>::close_within(this, within) }
fn QuorumClient_is_Send(value: leasehold::QuorumClient) -> impl std::marker::Send { value }
fn QuorumClient_is_Sync(value: leasehold::QuorumClient) -> impl std::marker::Sync { value }
fn QuorumClient_is_Unpin(value: leasehold::QuorumClient) -> impl std::marker::Unpin { value }
fn QuorumClient_is_Clone(value: leasehold::QuorumClient) -> impl std::clone::Clone { value }
fn QuorumClient_is_Debug(value: leasehold::QuorumClient) -> impl std::fmt::Debug { value }
use leasehold::Remaining as _;
fn Remaining(value: leasehold::Remaining) -> leasehold::Remaining { value }
fn Remaining_2(value: leasehold::Remaining) -> (std::time::Duration,) { let leasehold::Remaining::For { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Remaining_3(field0: std::time::Duration) -> leasehold::Remaining { leasehold::Remaining::For(field0) }
fn Remaining_4() -> leasehold::Remaining { leasehold::Remaining::NoExpiry }
fn Remaining_5() -> leasehold::Remaining { leasehold::Remaining::Undecided }
fn Remaining_is_Send(value: leasehold::Remaining) -> impl std::marker::Send { value }
fn Remaining_is_Sync(value: leasehold::Remaining) -> impl std::marker::Sync { value }
fn Remaining_is_Unpin(value: leasehold::Remaining) -> impl std::marker::Unpin { value }
fn Remaining_is_UnwindSafe(value: leasehold::Remaining) -> impl std::panic::UnwindSafe { value }
fn Remaining_is_RefUnwindSafe(value: leasehold::Remaining) -> impl std::panic::RefUnwindSafe { value }
fn Remaining_is_Debug(value: leasehold::Remaining) -> impl std::fmt::Debug { value }
fn Remaining_is_Clone(value: leasehold::Remaining) -> impl std::clone::Clone { value }
fn Remaining_is_Copy(value: leasehold::Remaining) -> impl std::marker::Copy { value }
fn Remaining_is_PartialEq(value: leasehold::Remaining) -> impl std::cmp::PartialEq { value }
fn Remaining_is_Eq(value: leasehold::Remaining) -> impl std::cmp::Eq { value }
fn Remaining_is_Display(value: leasehold::Remaining) -> impl std::fmt::Display { value }
use leasehold::RwLock as _;
fn RwLock(value: leasehold::RwLock) -> leasehold::RwLock { value }
fn RwLock_name<'this>(this: &'this leasehold::RwLock) -> (&'this str,) { let exact = (<leasehold::RwLock>::name(this),); exact }
fn RwLock_renewed(this: leasehold::RwLock, lease: std::time::Duration) -> (std::result::Result<leasehold::RwLock, leasehold::Error>,) { let exact = (<leasehold::RwLock>::renewed(this, lease),); exact }
fn RwLock_fixed(this: leasehold::RwLock, lease: std::time::Duration) -> (std::result::Result<leasehold::RwLock, leasehold::Error>,) { let exact = (<leasehold::RwLock>::fixed(this, lease),); exact }
fn RwLock_max_hold(this: leasehold::RwLock, limit: std::time::Duration) -> (std::result::Result<leasehold::RwLock, leasehold::Error>,) { let exact = (<leasehold::RwLock>::max_hold(this, limit),); exact }
fn RwLock_max_waiters(this: leasehold::RwLock, limit: u32) -> (std::result::Result<leasehold::RwLock, leasehold::Error>,) { let exact = (<leasehold::RwLock>::max_waiters(this, limit),); exact }
fn RwLock_label(this: leasehold::RwLock, label: &str) -> (std::result::Result<leasehold::RwLock, leasehold::Error>,) { let exact = (<leasehold::RwLock>::label(this, label),); exact }
fn RwLock_on_wait(this: leasehold::RwLock, tell: impl std::ops::Fn(&leasehold::Busy) + std::marker::Send + std::marker::Sync + 'static) -> (leasehold::RwLock,) { let exact = (<leasehold::RwLock>::on_wait(this, tell),); exact }
fn RwLock_acquire_as<'this>(this: &'this leasehold::RwLock, owner: &leasehold::Owner) -> (std::result::Result<leasehold::Guard, leasehold::Error>,) { let exact = (<leasehold::RwLock>::acquire_as(this, owner),); exact }
fn RwLock_metrics_class(this: leasehold::RwLock, class: &str) -> (leasehold::RwLock,) { let exact = (<leasehold::RwLock>::metrics_class(this, class),); exact }
fn RwLock_read<'this>(this: &'this leasehold::RwLock) -> impl std::future::Future<Output = std::result::Result<leasehold::Guard, leasehold::Error>> + Send { <leasehold::RwLock>::read(this) }
fn RwLock_try_read<'this>(this: &'this leasehold::RwLock) -> impl std::future::Future<Output = std::result::Result<leasehold::Attempt, leasehold::Error>> + Send { <leasehold::RwLock>::try_read(this) }
fn RwLock_read_within<'this>(this: &'this leasehold::RwLock, within: std::time::Duration) -> impl std::future::Future<Output = std::result::Result<leasehold::Attempt, leasehold::Error>> + Send { <leasehold::RwLock>::read_within(this, within) }
fn RwLock_write<'this>(this: &'this leasehold::RwLock) -> impl std::future::Future<Output = std::result::Result<leasehold::Guard, leasehold::Error>> + Send { <leasehold::RwLock>::write(this) }
fn RwLock_try_write<'this>(this: &'this leasehold::RwLock) -> impl std::future::Future<Output = std::result::Result<leasehold::Attempt, leasehold::Error>> + Send { <leasehold::RwLock>::try_write(this) }
fn RwLock_write_within<'this>(this: &'this leasehold::RwLock, within: std::time::Duration) -> impl std::future::Future<Output = std::result::Result<leasehold::Attempt, leasehold::Error>> + Send { <leasehold::RwLock>::write_within(this, within) }
fn RwLock_run_reading<'this, F, W>(this: &'this leasehold::RwLock, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future { <leasehold::RwLock>::run_reading::<F, W>(this, work) }
fn RwLock_run_reading_is_Send<'this, F, W>(this: &'this leasehold::RwLock, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> + Send where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future, F: Send, W: Send, W::Output: Send { <leasehold::RwLock>::run_reading::<F, W>(this, work) }
fn RwLock_run_writing<'this, F, W>(this: &'this leasehold::RwLock, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future { <leasehold::RwLock>::run_writing::<F, W>(this, work) }
fn RwLock_run_writing_is_Send<'this, F, W>(this: &'this leasehold::RwLock, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> + Send where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future, F: Send, W: Send, W::Output: Send { <leasehold::RwLock>::run_writing::<F, W>(this, work) }
fn RwLock_inspect<'this>(this: &'this leasehold::RwLock) -> impl std::future::Future<Output = std::result::Result<leasehold::SeenShares, leasehold::Error>> + Send { <leasehold::RwLock>::inspect(this) }
fn RwLock_force_release<'this>(this: &'this leasehold::RwLock, seen: &leasehold::SeenHold) -> impl std::future::Future<Output = std::result::Result<leasehold::Evicted, leasehold::Error>> + Send { <leasehold::RwLock>::force_release(this, seen) }
fn RwLock_is_Send(value: leasehold::RwLock) -> impl std::marker::Send { value }
fn RwLock_is_Sync(value: leasehold::RwLock) -> impl std::marker::Sync { value }
fn RwLock_is_Unpin(value: leasehold::RwLock) -> impl std::marker::Unpin { value }
fn RwLock_is_Clone(value: leasehold::RwLock) -> impl std::clone::Clone { value }
fn RwLock_is_Debug(value: leasehold::RwLock) -> impl std::fmt::Debug { value }
use leasehold::Seen as _;
fn Seen(value: leasehold::Seen) -> leasehold::Seen { value }
fn Seen_2(value: leasehold::Seen) -> (u64,) { let leasehold::Seen::Free { waiters: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Seen_3(waiters: u64) -> leasehold::Seen { leasehold::Seen::Free { waiters } }
fn Seen_4(value: leasehold::Seen) -> (leasehold::SeenHold,) { let leasehold::Seen::Held { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Seen_5(field0: leasehold::SeenHold) -> leasehold::Seen { leasehold::Seen::Held(field0) }
fn Seen_6(value: leasehold::Seen) -> (leasehold::SeenHold,) { let leasehold::Seen::Resting { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Seen_7(field0: leasehold::SeenHold) -> leasehold::Seen { leasehold::Seen::Resting(field0) }
fn Seen_8(value: leasehold::Seen) -> (leasehold::SeenForeign,) { let leasehold::Seen::Foreign { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Seen_9(field0: leasehold::SeenForeign) -> leasehold::Seen { leasehold::Seen::Foreign(field0) }
fn Seen_is_free<'this>(this: &'this leasehold::Seen) -> (bool,) { let exact = (<leasehold::Seen>::is_free(this),); exact }
fn Seen_held<'this>(this: &'this leasehold::Seen) -> (std::option::Option<&'this leasehold::SeenHold>,) { let exact = (<leasehold::Seen>::held(this),); exact }
fn Seen_is_Send(value: leasehold::Seen) -> impl std::marker::Send { value }
fn Seen_is_Sync(value: leasehold::Seen) -> impl std::marker::Sync { value }
fn Seen_is_Unpin(value: leasehold::Seen) -> impl std::marker::Unpin { value }
fn Seen_is_UnwindSafe(value: leasehold::Seen) -> impl std::panic::UnwindSafe { value }
fn Seen_is_RefUnwindSafe(value: leasehold::Seen) -> impl std::panic::RefUnwindSafe { value }
fn Seen_is_Debug(value: leasehold::Seen) -> impl std::fmt::Debug { value }
fn Seen_is_Clone(value: leasehold::Seen) -> impl std::clone::Clone { value }
use leasehold::SeenForeign as _;
fn SeenForeign(value: leasehold::SeenForeign) -> leasehold::SeenForeign { value }
fn SeenForeign_kind<'this>(this: &'this leasehold::SeenForeign) -> (&'this str,) { let exact = (<leasehold::SeenForeign>::kind(this),); exact }
fn SeenForeign_value<'this>(this: &'this leasehold::SeenForeign) -> (&'this str,) { let exact = (<leasehold::SeenForeign>::value(this),); exact }
fn SeenForeign_remaining<'this>(this: &'this leasehold::SeenForeign) -> (leasehold::Remaining,) { let exact = (<leasehold::SeenForeign>::remaining(this),); exact }
fn SeenForeign_waiters<'this>(this: &'this leasehold::SeenForeign) -> (u64,) { let exact = (<leasehold::SeenForeign>::waiters(this),); exact }
fn SeenForeign_is_Send(value: leasehold::SeenForeign) -> impl std::marker::Send { value }
fn SeenForeign_is_Sync(value: leasehold::SeenForeign) -> impl std::marker::Sync { value }
fn SeenForeign_is_Unpin(value: leasehold::SeenForeign) -> impl std::marker::Unpin { value }
fn SeenForeign_is_UnwindSafe(value: leasehold::SeenForeign) -> impl std::panic::UnwindSafe { value }
fn SeenForeign_is_RefUnwindSafe(value: leasehold::SeenForeign) -> impl std::panic::RefUnwindSafe { value }
fn SeenForeign_is_Debug(value: leasehold::SeenForeign) -> impl std::fmt::Debug { value }
fn SeenForeign_is_Clone(value: leasehold::SeenForeign) -> impl std::clone::Clone { value }
use leasehold::SeenHold as _;
fn SeenHold(value: leasehold::SeenHold) -> leasehold::SeenHold { value }
fn SeenHold_permits<'this>(this: &'this leasehold::SeenHold) -> (u64,) { let exact = (<leasehold::SeenHold>::permits(this),); exact }
fn SeenHold_is_writer<'this>(this: &'this leasehold::SeenHold) -> (bool,) { let exact = (<leasehold::SeenHold>::is_writer(this),); exact }
fn SeenHold_holder<'this>(this: &'this leasehold::SeenHold) -> (&'this leasehold::ClientHolder,) { let exact = (<leasehold::SeenHold>::holder(this),); exact }
fn SeenHold_remaining<'this>(this: &'this leasehold::SeenHold) -> (leasehold::Remaining,) { let exact = (<leasehold::SeenHold>::remaining(this),); exact }
fn SeenHold_renewed_ago<'this>(this: &'this leasehold::SeenHold) -> (std::option::Option<std::time::Duration>,) { let exact = (<leasehold::SeenHold>::renewed_ago(this),); exact }
fn SeenHold_waiters<'this>(this: &'this leasehold::SeenHold) -> (u64,) { let exact = (<leasehold::SeenHold>::waiters(this),); exact }
fn SeenHold_is_Send(value: leasehold::SeenHold) -> impl std::marker::Send { value }
fn SeenHold_is_Sync(value: leasehold::SeenHold) -> impl std::marker::Sync { value }
fn SeenHold_is_Unpin(value: leasehold::SeenHold) -> impl std::marker::Unpin { value }
fn SeenHold_is_UnwindSafe(value: leasehold::SeenHold) -> impl std::panic::UnwindSafe { value }
fn SeenHold_is_RefUnwindSafe(value: leasehold::SeenHold) -> impl std::panic::RefUnwindSafe { value }
fn SeenHold_is_Debug(value: leasehold::SeenHold) -> impl std::fmt::Debug { value }
fn SeenHold_is_Clone(value: leasehold::SeenHold) -> impl std::clone::Clone { value }
use leasehold::SeenShares as _;
fn SeenShares(value: leasehold::SeenShares) -> leasehold::SeenShares { value }
fn SeenShares_is_free<'this>(this: &'this leasehold::SeenShares) -> (bool,) { let exact = (<leasehold::SeenShares>::is_free(this),); exact }
fn SeenShares_is_written<'this>(this: &'this leasehold::SeenShares) -> (bool,) { let exact = (<leasehold::SeenShares>::is_written(this),); exact }
fn SeenShares_used<'this>(this: &'this leasehold::SeenShares) -> (u64,) { let exact = (<leasehold::SeenShares>::used(this),); exact }
fn SeenShares_size<'this>(this: &'this leasehold::SeenShares) -> (std::option::Option<u64>,) { let exact = (<leasehold::SeenShares>::size(this),); exact }
fn SeenShares_waiters<'this>(this: &'this leasehold::SeenShares) -> (u64,) { let exact = (<leasehold::SeenShares>::waiters(this),); exact }
fn SeenShares_holds<'this>(this: &'this leasehold::SeenShares) -> (&'this [leasehold::SeenHold],) { let exact = (<leasehold::SeenShares>::holds(this),); exact }
fn SeenShares_is_Send(value: leasehold::SeenShares) -> impl std::marker::Send { value }
fn SeenShares_is_Sync(value: leasehold::SeenShares) -> impl std::marker::Sync { value }
fn SeenShares_is_Unpin(value: leasehold::SeenShares) -> impl std::marker::Unpin { value }
fn SeenShares_is_UnwindSafe(value: leasehold::SeenShares) -> impl std::panic::UnwindSafe { value }
fn SeenShares_is_RefUnwindSafe(value: leasehold::SeenShares) -> impl std::panic::RefUnwindSafe { value }
fn SeenShares_is_Debug(value: leasehold::SeenShares) -> impl std::fmt::Debug { value }
fn SeenShares_is_Clone(value: leasehold::SeenShares) -> impl std::clone::Clone { value }
use leasehold::Semaphore as _;
fn Semaphore(value: leasehold::Semaphore) -> leasehold::Semaphore { value }
fn Semaphore_size<'this>(this: &'this leasehold::Semaphore) -> (u32,) { let exact = (<leasehold::Semaphore>::size(this),); exact }
fn Semaphore_name<'this>(this: &'this leasehold::Semaphore) -> (&'this str,) { let exact = (<leasehold::Semaphore>::name(this),); exact }
fn Semaphore_renewed(this: leasehold::Semaphore, lease: std::time::Duration) -> (std::result::Result<leasehold::Semaphore, leasehold::Error>,) { let exact = (<leasehold::Semaphore>::renewed(this, lease),); exact }
fn Semaphore_fixed(this: leasehold::Semaphore, lease: std::time::Duration) -> (std::result::Result<leasehold::Semaphore, leasehold::Error>,) { let exact = (<leasehold::Semaphore>::fixed(this, lease),); exact }
fn Semaphore_max_hold(this: leasehold::Semaphore, limit: std::time::Duration) -> (std::result::Result<leasehold::Semaphore, leasehold::Error>,) { let exact = (<leasehold::Semaphore>::max_hold(this, limit),); exact }
fn Semaphore_max_waiters(this: leasehold::Semaphore, limit: u32) -> (std::result::Result<leasehold::Semaphore, leasehold::Error>,) { let exact = (<leasehold::Semaphore>::max_waiters(this, limit),); exact }
fn Semaphore_label(this: leasehold::Semaphore, label: &str) -> (std::result::Result<leasehold::Semaphore, leasehold::Error>,) { let exact = (<leasehold::Semaphore>::label(this, label),); exact }
fn Semaphore_on_wait(this: leasehold::Semaphore, tell: impl std::ops::Fn(&leasehold::Busy) + std::marker::Send + std::marker::Sync + 'static) -> (leasehold::Semaphore,) { let exact = (<leasehold::Semaphore>::on_wait(this, tell),); exact }
fn Semaphore_acquire_as<'this>(this: &'this leasehold::Semaphore, owner: &leasehold::Owner) -> (std::result::Result<leasehold::Guard, leasehold::Error>,) { let exact = (<leasehold::Semaphore>::acquire_as(this, owner),); exact }
fn Semaphore_metrics_class(this: leasehold::Semaphore, class: &str) -> (leasehold::Semaphore,) { let exact = (<leasehold::Semaphore>::metrics_class(this, class),); exact }
fn Semaphore_acquire<'this>(this: &'this leasehold::Semaphore) -> impl std::future::Future<Output = std::result::Result<leasehold::Guard, leasehold::Error>> + Send { <leasehold::Semaphore>::acquire(this) }
fn Semaphore_acquire_many<'this>(this: &'this leasehold::Semaphore, count: u32) -> impl std::future::Future<Output = std::result::Result<leasehold::Guard, leasehold::Error>> + Send { <leasehold::Semaphore>::acquire_many(this, count) }
fn Semaphore_try_acquire<'this>(this: &'this leasehold::Semaphore) -> impl std::future::Future<Output = std::result::Result<leasehold::Attempt, leasehold::Error>> + Send { <leasehold::Semaphore>::try_acquire(this) }
fn Semaphore_try_acquire_many<'this>(this: &'this leasehold::Semaphore, count: u32) -> impl std::future::Future<Output = std::result::Result<leasehold::Attempt, leasehold::Error>> + Send { <leasehold::Semaphore>::try_acquire_many(this, count) }
fn Semaphore_acquire_within<'this>(this: &'this leasehold::Semaphore, within: std::time::Duration) -> impl std::future::Future<Output = std::result::Result<leasehold::Attempt, leasehold::Error>> + Send { <leasehold::Semaphore>::acquire_within(this, within) }
fn Semaphore_acquire_many_within<'this>(this: &'this leasehold::Semaphore, count: u32, within: std::time::Duration) -> impl std::future::Future<Output = std::result::Result<leasehold::Attempt, leasehold::Error>> + Send { <leasehold::Semaphore>::acquire_many_within(this, count, within) }
fn Semaphore_run<'this, F, W>(this: &'this leasehold::Semaphore, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future { <leasehold::Semaphore>::run::<F, W>(this, work) }
fn Semaphore_run_is_Send<'this, F, W>(this: &'this leasehold::Semaphore, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> + Send where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future, F: Send, W: Send, W::Output: Send { <leasehold::Semaphore>::run::<F, W>(this, work) }
fn Semaphore_run_many<'this, F, W>(this: &'this leasehold::Semaphore, count: u32, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future { <leasehold::Semaphore>::run_many::<F, W>(this, count, work) }
fn Semaphore_run_many_is_Send<'this, F, W>(this: &'this leasehold::Semaphore, count: u32, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> + Send where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future, F: Send, W: Send, W::Output: Send { <leasehold::Semaphore>::run_many::<F, W>(this, count, work) }
fn Semaphore_resize<'this>(this: &'this leasehold::Semaphore, size: u32) -> impl std::future::Future<Output = std::result::Result<(), leasehold::Error>> + Send { <leasehold::Semaphore>::resize(this, size) }
fn Semaphore_unset_size<'this>(this: &'this leasehold::Semaphore) -> impl std::future::Future<Output = std::result::Result<(), leasehold::Error>> + Send { <leasehold::Semaphore>::unset_size(this) }
fn Semaphore_available<'this>(this: &'this leasehold::Semaphore) -> impl std::future::Future<Output = std::result::Result<u64, leasehold::Error>> + Send { <leasehold::Semaphore>::available(this) }
fn Semaphore_inspect<'this>(this: &'this leasehold::Semaphore) -> impl std::future::Future<Output = std::result::Result<leasehold::SeenShares, leasehold::Error>> + Send { <leasehold::Semaphore>::inspect(this) }
fn Semaphore_force_release<'this>(this: &'this leasehold::Semaphore, seen: &leasehold::SeenHold) -> impl std::future::Future<Output = std::result::Result<leasehold::Evicted, leasehold::Error>> + Send { <leasehold::Semaphore>::force_release(this, seen) }
fn Semaphore_is_Send(value: leasehold::Semaphore) -> impl std::marker::Send { value }
fn Semaphore_is_Sync(value: leasehold::Semaphore) -> impl std::marker::Sync { value }
fn Semaphore_is_Unpin(value: leasehold::Semaphore) -> impl std::marker::Unpin { value }
fn Semaphore_is_Clone(value: leasehold::Semaphore) -> impl std::clone::Clone { value }
fn Semaphore_is_Debug(value: leasehold::Semaphore) -> impl std::fmt::Debug { value }
use leasehold::States as _;
fn States(value: leasehold::States) -> leasehold::States { value }
fn States_get<'this>(this: &'this leasehold::States) -> (leasehold::HoldState,) { let exact = (<leasehold::States>::get(this),); exact }
fn States_has_changed<'this>(this: &'this leasehold::States) -> (bool,) { let exact = (<leasehold::States>::has_changed(this),); exact }
fn States_changed<'this>(this: &'this mut leasehold::States) -> impl std::future::Future<Output = std::option::Option<leasehold::HoldState>> + Send { <leasehold::States>::changed(this) }
fn States_is_Send(value: leasehold::States) -> impl std::marker::Send { value }
fn States_is_Sync(value: leasehold::States) -> impl std::marker::Sync { value }
fn States_is_Unpin(value: leasehold::States) -> impl std::marker::Unpin { value }
fn States_is_Debug(value: leasehold::States) -> impl std::fmt::Debug { value }
fn States_is_Clone(value: leasehold::States) -> impl std::clone::Clone { value }
use leasehold::Token as _;
fn Token(value: leasehold::Token) -> leasehold_fencing::Token { value }
}
pub mod v0_2_0 {
pub const FEATURES: &[&str] = &["leasehold-fencing/default", "leasehold-fencing/http", "leasehold-fencing/issue", "leasehold-fencing/mysql", "leasehold-fencing/object-store", "leasehold-fencing/postgres", "leasehold-fencing/redis", "leasehold-fencing/serde", "leasehold-fencing/sqlite", "leasehold-fencing/tracing", "leasehold/blocking", "leasehold/default", "leasehold/memory", "leasehold/metrics", "leasehold/serde", "leasehold/tls", "leasehold/unix-sockets"];
fn fencing_Issuer_redisson(this: leasehold_fencing::Issuer) -> (leasehold_fencing::Issuer,) { let exact = (<leasehold_fencing::Issuer>::redisson(this),); exact }
fn fencing_ObjectFence_tags(this: leasehold_fencing::ObjectFence, tags: object_store::TagSet) -> (leasehold_fencing::ObjectFence,) { let exact = (<leasehold_fencing::ObjectFence>::tags(this, tags),); exact }
fn fencing_ObjectFence_attributes(this: leasehold_fencing::ObjectFence, attributes: object_store::Attributes) -> (leasehold_fencing::ObjectFence,) { let exact = (<leasehold_fencing::ObjectFence>::attributes(this, attributes),); exact }
fn fencing_RowUpdate_execute_is_Send<DB, K>(this: leasehold_fencing::RowUpdate<DB, K>, connection: &mut DB::Connection) -> impl std::future::Future<Output = std::result::Result<(), leasehold_fencing::FenceError<sqlx::Error>>> + Send where DB: leasehold_fencing::Dialect, K: for<'q> sqlx::Encode<'q, DB> + sqlx::Type<DB> + std::clone::Clone, DB: Send, K: Send { <leasehold_fencing::RowUpdate<DB, K>>::execute(this, connection) }
fn fencing_SqlFence_schema<DB>(this: leasehold_fencing::SqlFence<DB>, schema: &str) -> (leasehold_fencing::SqlFence<DB>,) where DB: leasehold_fencing::Dialect { let exact = (<leasehold_fencing::SqlFence<DB>>::schema(this, schema),); exact }
fn fencing_SqlFence_migration<'this, DB>(this: &'this leasehold_fencing::SqlFence<DB>) -> (std::string::String,) where DB: leasehold_fencing::Dialect { let exact = (<leasehold_fencing::SqlFence<DB>>::migration(this),); exact }
fn fencing_SqlFence_prune<'this, DB>(this: &'this leasehold_fencing::SqlFence<DB>, pool: &sqlx::Pool<DB>, age: std::time::Duration) -> impl std::future::Future<Output = std::result::Result<u64, sqlx::Error>> where DB: leasehold_fencing::Dialect { <leasehold_fencing::SqlFence<DB>>::prune(this, pool, age) }
fn fencing_SqlFence_prune_is_Send<'this, DB>(this: &'this leasehold_fencing::SqlFence<DB>, pool: &sqlx::Pool<DB>, age: std::time::Duration) -> impl std::future::Future<Output = std::result::Result<u64, sqlx::Error>> + Send where DB: leasehold_fencing::Dialect { <leasehold_fencing::SqlFence<DB>>::prune(this, pool, age) }
use leasehold::Ack as _;
fn Ack(value: leasehold::Ack) -> leasehold::Ack { value }
const fn Ack_replicas(count: u32) -> (leasehold::Ack,) { let exact = (<leasehold::Ack>::replicas(count),); exact }
const fn Ack_fsync(replicas: u32) -> (leasehold::Ack,) { let exact = (<leasehold::Ack>::fsync(replicas),); exact }
const fn Ack_timeout(this: leasehold::Ack, timeout: std::time::Duration) -> (leasehold::Ack,) { let exact = (<leasehold::Ack>::timeout(this, timeout),); exact }
fn Ack_is_Send(value: leasehold::Ack) -> impl std::marker::Send { value }
fn Ack_is_Sync(value: leasehold::Ack) -> impl std::marker::Sync { value }
fn Ack_is_Unpin(value: leasehold::Ack) -> impl std::marker::Unpin { value }
fn Ack_is_UnwindSafe(value: leasehold::Ack) -> impl std::panic::UnwindSafe { value }
fn Ack_is_RefUnwindSafe(value: leasehold::Ack) -> impl std::panic::RefUnwindSafe { value }
fn Ack_is_Debug(value: leasehold::Ack) -> impl std::fmt::Debug { value }
fn Ack_is_Clone(value: leasehold::Ack) -> impl std::clone::Clone { value }
fn Ack_is_Copy(value: leasehold::Ack) -> impl std::marker::Copy { value }
fn Ack_is_PartialEq(value: leasehold::Ack) -> impl std::cmp::PartialEq { value }
fn Ack_is_Eq(value: leasehold::Ack) -> impl std::cmp::Eq { value }
fn AllAttempt_is_From(value: leasehold::blocking::AllAttempt) -> impl std::convert::From<leasehold::AllAttempt> { value }
fn AllGuard_is_From(value: leasehold::blocking::AllGuard) -> impl std::convert::From<leasehold::AllGuard> { value }
fn AllHeld_progress<'this>(this: &'this leasehold::AllHeld) -> ((),) { let exact = (<leasehold::AllHeld>::progress(this),); exact }
fn AllLocks_stall_after(this: leasehold::AllLocks, limit: std::time::Duration) -> (std::result::Result<leasehold::AllLocks, leasehold::Error>,) { let exact = (<leasehold::AllLocks>::stall_after(this, limit),); exact }
fn AllLocks_on_wait(this: leasehold::AllLocks, callback: impl std::ops::Fn(&leasehold::Busy) + std::marker::Send + std::marker::Sync + 'static) -> (leasehold::AllLocks,) { let exact = (<leasehold::AllLocks>::on_wait(this, callback),); exact }
fn Attempt_is_From(value: leasehold::blocking::Attempt) -> impl std::convert::From<leasehold::Attempt> { value }
fn Client_election<'this>(this: &'this leasehold::Client, name: &str) -> (std::result::Result<leasehold::Election, leasehold::Error>,) { let exact = (<leasehold::Client>::election(this, name),); exact }
fn Client_adopt<'this>(this: &'this leasehold::Client, hand_off: &leasehold::HandOff) -> impl std::future::Future<Output = std::result::Result<leasehold::Guard, leasehold::Error>> + Send { <leasehold::Client>::adopt(this, hand_off) }
fn Client_topology<'this>(this: &'this leasehold::Client) -> (leasehold::Topology,) { let exact = (<leasehold::Client>::topology(this),); exact }
fn Client_primaries<'this>(this: &'this leasehold::Client) -> impl std::future::Future<Output = std::result::Result<std::vec::Vec<leasehold::ConnectionInfo>, leasehold::Error>> + Send { <leasehold::Client>::primaries(this) }
fn Client_health<'this>(this: &'this leasehold::Client) -> impl std::future::Future<Output = leasehold::Health> + Send { <leasehold::Client>::health(this) }
fn ClientBuilder_connect(this: leasehold::ClientBuilder<leasehold::blocking::Client>) -> (std::result::Result<leasehold::blocking::Client, leasehold::Error>,) { let exact = (<leasehold::ClientBuilder<leasehold::blocking::Client>>::connect(this),); exact }
fn ClientBuilder_connect_lazy(this: leasehold::ClientBuilder<leasehold::blocking::Client>) -> (std::result::Result<leasehold::blocking::Client, leasehold::Error>,) { let exact = (<leasehold::ClientBuilder<leasehold::blocking::Client>>::connect_lazy(this),); exact }
fn ClientBuilder_settle(this: leasehold::ClientBuilder<leasehold::blocking::QuorumClient>, settle: std::time::Duration) -> (leasehold::ClientBuilder<leasehold::blocking::QuorumClient>,) { let exact = (<leasehold::ClientBuilder<leasehold::blocking::QuorumClient>>::settle(this, settle),); exact }
fn ClientBuilder_connect_2(this: leasehold::ClientBuilder<leasehold::blocking::QuorumClient>) -> (std::result::Result<leasehold::blocking::QuorumClient, leasehold::Error>,) { let exact = (<leasehold::ClientBuilder<leasehold::blocking::QuorumClient>>::connect(this),); exact }
fn ClientBuilder_wait_for_server<C>(this: leasehold::ClientBuilder<C>, limit: std::time::Duration) -> (leasehold::ClientBuilder<C>,) { let exact = (<leasehold::ClientBuilder<C>>::wait_for_server(this, limit),); exact }
fn ClientBuilder_redisson<C>(this: leasehold::ClientBuilder<C>) -> (leasehold::ClientBuilder<C>,) { let exact = (<leasehold::ClientBuilder<C>>::redisson(this),); exact }
fn ClientBuilder_connect_lazy_2(this: leasehold::ClientBuilder) -> (std::result::Result<leasehold::Client, leasehold::Error>,) { let exact = (<leasehold::ClientBuilder>::connect_lazy(this),); exact }
fn ClientBuilder_credentials_provider<C, E>(this: leasehold::ClientBuilder<C>, provider: impl std::ops::AsyncFn() -> std::result::Result<leasehold::Credentials, E> + std::marker::Send + std::marker::Sync + 'static) -> (leasehold::ClientBuilder<C>,) where E: std::fmt::Display { let exact = (<leasehold::ClientBuilder<C>>::credentials_provider::<E>(this, provider),); exact }
fn ClientBuilder_client_certificate<C>(this: leasehold::ClientBuilder<C>, chain: &[u8], key: &[u8]) -> (leasehold::ClientBuilder<C>,) { let exact = (<leasehold::ClientBuilder<C>>::client_certificate(this, chain, key),); exact }
fn ClientBuilder_seeds<C, U>(this: leasehold::ClientBuilder<C>, urls: impl std::iter::IntoIterator<Item = U>) -> (leasehold::ClientBuilder<C>,) where U: std::convert::AsRef<str> { let exact = (<leasehold::ClientBuilder<C>>::seeds::<U>(this, urls),); exact }
fn ClientBuilder_sentinel<C>(this: leasehold::ClientBuilder<C>, name: &str) -> (leasehold::ClientBuilder<C>,) { let exact = (<leasehold::ClientBuilder<C>>::sentinel(this, name),); exact }
fn ClientBuilder_sentinel_credentials<C>(this: leasehold::ClientBuilder<C>, user: &str, password: &str) -> (leasehold::ClientBuilder<C>,) { let exact = (<leasehold::ClientBuilder<C>>::sentinel_credentials(this, user, password),); exact }
fn ClientBuilder_topology<C>(this: leasehold::ClientBuilder<C>, topology: leasehold::Topology) -> (leasehold::ClientBuilder<C>,) { let exact = (<leasehold::ClientBuilder<C>>::topology(this, topology),); exact }
fn ClientBuilder_map_address<C>(this: leasehold::ClientBuilder<C>, map: impl std::ops::Fn(&str) -> std::string::String + std::marker::Send + std::marker::Sync + 'static) -> (leasehold::ClientBuilder<C>,) { let exact = (<leasehold::ClientBuilder<C>>::map_address(this, map),); exact }
fn ClientBuilder_acknowledge<C>(this: leasehold::ClientBuilder<C>, ack: leasehold::Ack) -> (leasehold::ClientBuilder<C>,) { let exact = (<leasehold::ClientBuilder<C>>::acknowledge(this, ack),); exact }
use leasehold::ConnectionInfo as _;
fn ConnectionInfo(value: leasehold::ConnectionInfo) -> leasehold::ConnectionInfo { value }
fn ConnectionInfo_from_url(url: &str) -> (std::result::Result<leasehold::ConnectionInfo, leasehold::Error>,) { let exact = (<leasehold::ConnectionInfo>::from_url(url),); exact }
fn ConnectionInfo_address<'this>(this: &'this leasehold::ConnectionInfo) -> (&'this str,) { let exact = (<leasehold::ConnectionInfo>::address(this),); exact }
fn ConnectionInfo_topology<'this>(this: &'this leasehold::ConnectionInfo) -> (leasehold::Topology,) { let exact = (<leasehold::ConnectionInfo>::topology(this),); exact }
fn ConnectionInfo_replicas<'this>(this: &'this leasehold::ConnectionInfo) -> (std::option::Option<u32>,) { let exact = (<leasehold::ConnectionInfo>::replicas(this),); exact }
fn ConnectionInfo_sentinel_credentials<'this>(this: &'this leasehold::ConnectionInfo) -> ((std::option::Option<&'this str>, std::option::Option<&'this str>),) { let exact = (<leasehold::ConnectionInfo>::sentinel_credentials(this),); exact }
fn ConnectionInfo_with_authorities(this: leasehold::ConnectionInfo, pem: &[u8]) -> (std::result::Result<leasehold::ConnectionInfo, leasehold::Error>,) { let exact = (<leasehold::ConnectionInfo>::with_authorities(this, pem),); exact }
fn ConnectionInfo_with_client_certificate(this: leasehold::ConnectionInfo, chain: &[u8], key: &[u8]) -> (std::result::Result<leasehold::ConnectionInfo, leasehold::Error>,) { let exact = (<leasehold::ConnectionInfo>::with_client_certificate(this, chain, key),); exact }
fn ConnectionInfo_to_fred_config<'this>(this: &'this leasehold::ConnectionInfo) -> (std::result::Result<fred::types::config::Config, leasehold::Error>,) { let exact = (<leasehold::ConnectionInfo>::to_fred_config(this),); exact }
fn ConnectionInfo_is_Send(value: leasehold::ConnectionInfo) -> impl std::marker::Send { value }
fn ConnectionInfo_is_Sync(value: leasehold::ConnectionInfo) -> impl std::marker::Sync { value }
fn ConnectionInfo_is_Unpin(value: leasehold::ConnectionInfo) -> impl std::marker::Unpin { value }
fn ConnectionInfo_is_Debug(value: leasehold::ConnectionInfo) -> impl std::fmt::Debug { value }
fn ConnectionInfo_is_Clone(value: leasehold::ConnectionInfo) -> impl std::clone::Clone { value }
use leasehold::Credentials as _;
fn Credentials(value: leasehold::Credentials) -> leasehold::Credentials { value }
fn Credentials_new(user: &str, password: &str) -> (leasehold::Credentials,) { let exact = (<leasehold::Credentials>::new(user, password),); exact }
fn Credentials_expires_in(this: leasehold::Credentials, lifetime: std::time::Duration) -> (leasehold::Credentials,) { let exact = (<leasehold::Credentials>::expires_in(this, lifetime),); exact }
fn Credentials_user<'this>(this: &'this leasehold::Credentials) -> (&'this str,) { let exact = (<leasehold::Credentials>::user(this),); exact }
fn Credentials_password<'this>(this: &'this leasehold::Credentials) -> (&'this str,) { let exact = (<leasehold::Credentials>::password(this),); exact }
fn Credentials_is_Send(value: leasehold::Credentials) -> impl std::marker::Send { value }
fn Credentials_is_Sync(value: leasehold::Credentials) -> impl std::marker::Sync { value }
fn Credentials_is_Unpin(value: leasehold::Credentials) -> impl std::marker::Unpin { value }
fn Credentials_is_UnwindSafe(value: leasehold::Credentials) -> impl std::panic::UnwindSafe { value }
fn Credentials_is_RefUnwindSafe(value: leasehold::Credentials) -> impl std::panic::RefUnwindSafe { value }
fn Credentials_is_Clone(value: leasehold::Credentials) -> impl std::clone::Clone { value }
fn Credentials_is_Debug(value: leasehold::Credentials) -> impl std::fmt::Debug { value }
use leasehold::Election as _;
fn Election(value: leasehold::Election) -> leasehold::Election { value }
fn Election_name<'this>(this: &'this leasehold::Election) -> (&'this str,) { let exact = (<leasehold::Election>::name(this),); exact }
fn Election_renewed(this: leasehold::Election, lease: std::time::Duration) -> (std::result::Result<leasehold::Election, leasehold::Error>,) { let exact = (<leasehold::Election>::renewed(this, lease),); exact }
fn Election_stall_after(this: leasehold::Election, limit: std::time::Duration) -> (std::result::Result<leasehold::Election, leasehold::Error>,) { let exact = (<leasehold::Election>::stall_after(this, limit),); exact }
fn Election_label(this: leasehold::Election, label: &str) -> (std::result::Result<leasehold::Election, leasehold::Error>,) { let exact = (<leasehold::Election>::label(this, label),); exact }
fn Election_campaign<'this>(this: &'this leasehold::Election, value: &str) -> impl std::future::Future<Output = std::result::Result<leasehold::Leadership, leasehold::Error>> + Send { <leasehold::Election>::campaign(this, value) }
fn Election_run<'this, F, W>(this: &'this leasehold::Election, value: &str, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> where F: std::ops::FnMut(leasehold::Held) -> W, W: std::future::Future { <leasehold::Election>::run::<F, W>(this, value, work) }
fn Election_run_is_Send<'this, F, W>(this: &'this leasehold::Election, value: &str, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> + Send where F: std::ops::FnMut(leasehold::Held) -> W, W: std::future::Future, F: Send, W: Send, W::Output: Send { <leasehold::Election>::run::<F, W>(this, value, work) }
fn Election_leader<'this>(this: &'this leasehold::Election) -> impl std::future::Future<Output = std::result::Result<std::option::Option<leasehold::Leader>, leasehold::Error>> + Send { <leasehold::Election>::leader(this) }
fn Election_observe<'this>(this: &'this leasehold::Election) -> (leasehold::Watch<std::option::Option<leasehold::Leader>>,) { let exact = (<leasehold::Election>::observe(this),); exact }
fn Election_is_Send(value: leasehold::Election) -> impl std::marker::Send { value }
fn Election_is_Sync(value: leasehold::Election) -> impl std::marker::Sync { value }
fn Election_is_Unpin(value: leasehold::Election) -> impl std::marker::Unpin { value }
fn Election_is_Debug(value: leasehold::Election) -> impl std::fmt::Debug { value }
fn Election_is_Clone(value: leasehold::Election) -> impl std::clone::Clone { value }
fn Guard_is_From(value: leasehold::blocking::Guard) -> impl std::convert::From<leasehold::Guard> { value }
use leasehold::Health as _;
fn Health(value: leasehold::Health) -> leasehold::Health { value }
fn Health_is_reachable<'this>(this: &'this leasehold::Health) -> (bool,) { let exact = (<leasehold::Health>::is_reachable(this),); exact }
fn Health_error<'this>(this: &'this leasehold::Health) -> (std::option::Option<&'this leasehold::Error>,) { let exact = (<leasehold::Health>::error(this),); exact }
fn Health_is_push_working<'this>(this: &'this leasehold::Health) -> (bool,) { let exact = (<leasehold::Health>::is_push_working(this),); exact }
fn Health_holds<'this>(this: &'this leasehold::Health) -> (usize,) { let exact = (<leasehold::Health>::holds(this),); exact }
fn Health_holds_at_risk<'this>(this: &'this leasehold::Health) -> (usize,) { let exact = (<leasehold::Health>::holds_at_risk(this),); exact }
fn Health_is_ready<'this>(this: &'this leasehold::Health) -> (bool,) { let exact = (<leasehold::Health>::is_ready(this),); exact }
fn Health_is_Send(value: leasehold::Health) -> impl std::marker::Send { value }
fn Health_is_Sync(value: leasehold::Health) -> impl std::marker::Sync { value }
fn Health_is_Unpin(value: leasehold::Health) -> impl std::marker::Unpin { value }
fn Health_is_UnwindSafe(value: leasehold::Health) -> impl std::panic::UnwindSafe { value }
fn Health_is_RefUnwindSafe(value: leasehold::Health) -> impl std::panic::RefUnwindSafe { value }
fn Health_is_Debug(value: leasehold::Health) -> impl std::fmt::Debug { value }
fn Health_is_Clone(value: leasehold::Health) -> impl std::clone::Clone { value }
fn Health_is_Display(value: leasehold::Health) -> impl std::fmt::Display { value }
fn Held_progress<'this>(this: &'this leasehold::Held) -> ((),) { let exact = (<leasehold::Held>::progress(this),); exact }
fn Held_hold_count<'this>(this: &'this leasehold::Held) -> (u32,) { let exact = (<leasehold::Held>::hold_count(this),); exact }
fn Held_is_From(value: leasehold::blocking::Held) -> impl std::convert::From<leasehold::Held> { value }
use leasehold::Leader as _;
fn Leader(value: leasehold::Leader) -> leasehold::Leader { value }
fn Leader_term<'this>(this: &'this leasehold::Leader) -> (u64,) { let exact = (<leasehold::Leader>::term(this),); exact }
fn Leader_value<'this>(this: &'this leasehold::Leader) -> (&'this str,) { let exact = (<leasehold::Leader>::value(this),); exact }
fn Leader_holder<'this>(this: &'this leasehold::Leader) -> (&'this leasehold::ClientHolder,) { let exact = (<leasehold::Leader>::holder(this),); exact }
fn Leader_is_Send(value: leasehold::Leader) -> impl std::marker::Send { value }
fn Leader_is_Sync(value: leasehold::Leader) -> impl std::marker::Sync { value }
fn Leader_is_Unpin(value: leasehold::Leader) -> impl std::marker::Unpin { value }
fn Leader_is_UnwindSafe(value: leasehold::Leader) -> impl std::panic::UnwindSafe { value }
fn Leader_is_RefUnwindSafe(value: leasehold::Leader) -> impl std::panic::RefUnwindSafe { value }
fn Leader_is_Debug(value: leasehold::Leader) -> impl std::fmt::Debug { value }
fn Leader_is_Clone(value: leasehold::Leader) -> impl std::clone::Clone { value }
use leasehold::Leadership as _;
fn Leadership(value: leasehold::Leadership) -> leasehold::Leadership { value }
fn Leadership_term<'this>(this: &'this leasehold::Leadership) -> (u64,) { let exact = (<leasehold::Leadership>::term(this),); exact }
fn Leadership_value<'this>(this: &'this leasehold::Leadership) -> (&'this str,) { let exact = (<leasehold::Leadership>::value(this),); exact }
fn Leadership_held<'this>(this: &'this leasehold::Leadership) -> (leasehold::Held,) { let exact = (<leasehold::Leadership>::held(this),); exact }
fn Leadership_resign(this: leasehold::Leadership) -> impl std::future::Future<Output = std::result::Result<leasehold::Outcome, leasehold::Error>> + Send { <leasehold::Leadership>::resign(this) }
fn Leadership_is_Send(value: leasehold::Leadership) -> impl std::marker::Send { value }
fn Leadership_is_Sync(value: leasehold::Leadership) -> impl std::marker::Sync { value }
fn Leadership_is_Unpin(value: leasehold::Leadership) -> impl std::marker::Unpin { value }
fn Leadership_is_From(value: leasehold::blocking::Leadership) -> impl std::convert::From<leasehold::Leadership> { value }
fn Leadership_is_Debug(value: leasehold::Leadership) -> impl std::fmt::Debug { value }
fn Leadership_is_Deref(value: leasehold::Leadership) -> impl std::ops::Deref<Target = leasehold::Held> { value }
fn Lock_adopt<'this>(this: &'this leasehold::Lock, hand_off: &leasehold::HandOff) -> impl std::future::Future<Output = std::result::Result<leasehold::Guard, leasehold::Error>> + Send { <leasehold::Lock>::adopt(this, hand_off) }
fn Lock_once<'this, T, E, F, W>(this: &'this leasehold::Lock, slot: &leasehold::Slot, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Once<T, E>, leasehold::Error>> where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future<Output = std::result::Result<T, E>> { <leasehold::Lock>::once::<T, E, F, W>(this, slot, work) }
fn Lock_once_is_Send<'this, T, E, F, W>(this: &'this leasehold::Lock, slot: &leasehold::Slot, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Once<T, E>, leasehold::Error>> + Send where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future<Output = std::result::Result<T, E>>, T: Send, E: Send, F: Send, W: Send, W::Output: Send { <leasehold::Lock>::once::<T, E, F, W>(this, slot, work) }
fn Lock_try_once<'this, T, E, F, W>(this: &'this leasehold::Lock, slot: &leasehold::Slot, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Once<T, E>, leasehold::Error>> where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future<Output = std::result::Result<T, E>> { <leasehold::Lock>::try_once::<T, E, F, W>(this, slot, work) }
fn Lock_try_once_is_Send<'this, T, E, F, W>(this: &'this leasehold::Lock, slot: &leasehold::Slot, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Once<T, E>, leasehold::Error>> + Send where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future<Output = std::result::Result<T, E>>, T: Send, E: Send, F: Send, W: Send, W::Output: Send { <leasehold::Lock>::try_once::<T, E, F, W>(this, slot, work) }
fn Lock_check_slot<'this>(this: &'this leasehold::Lock, slot: &leasehold::Slot) -> impl std::future::Future<Output = std::result::Result<leasehold::SlotState, leasehold::Error>> + Send { <leasehold::Lock>::check_slot(this, slot) }
fn Lock_last_success<'this>(this: &'this leasehold::Lock) -> impl std::future::Future<Output = std::result::Result<std::option::Option<leasehold::Success>, leasehold::Error>> + Send { <leasehold::Lock>::last_success(this) }
fn Lock_stall_after(this: leasehold::Lock, limit: std::time::Duration) -> (std::result::Result<leasehold::Lock, leasehold::Error>,) { let exact = (<leasehold::Lock>::stall_after(this, limit),); exact }
fn Lock_min_hold(this: leasehold::Lock, minimum: std::time::Duration) -> (std::result::Result<leasehold::Lock, leasehold::Error>,) { let exact = (<leasehold::Lock>::min_hold(this, minimum),); exact }
fn Lock_on_wait(this: leasehold::Lock, callback: impl std::ops::Fn(&leasehold::Busy) + std::marker::Send + std::marker::Sync + 'static) -> (leasehold::Lock,) { let exact = (<leasehold::Lock>::on_wait(this, callback),); exact }
fn Lock_watch<'this>(this: &'this leasehold::Lock) -> (leasehold::Watch<leasehold::Seen>,) { let exact = (<leasehold::Lock>::watch(this),); exact }
fn LostReason_9() -> leasehold::LostReason { leasehold::LostReason::Stalled }
use leasehold::Once as _;
fn Once<T, E>(value: leasehold::Once<T, E>) -> leasehold::Once<T, E> { value }
fn Once_2<T, E>(value: leasehold::Once<T, E>) -> (leasehold::Ran<T>,) { let leasehold::Once::Ran { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Once_3<T, E>(field0: leasehold::Ran<T>) -> leasehold::Once<T, E> { leasehold::Once::Ran(field0) }
fn Once_4<T, E>(value: leasehold::Once<T, E>) -> (E,) { let leasehold::Once::Failed { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Once_5<T, E>(field0: E) -> leasehold::Once<T, E> { leasehold::Once::Failed(field0) }
fn Once_6<T, E>(value: leasehold::Once<T, E>) -> (leasehold::Success,) { let leasehold::Once::AlreadyDone { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Once_7<T, E>(field0: leasehold::Success) -> leasehold::Once<T, E> { leasehold::Once::AlreadyDone(field0) }
fn Once_8<T, E>(value: leasehold::Once<T, E>) -> (leasehold::Busy,) { let leasehold::Once::Busy { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Once_9<T, E>(field0: leasehold::Busy) -> leasehold::Once<T, E> { leasehold::Once::Busy(field0) }
fn Once_10<T, E>(value: leasehold::Once<T, E>) { match value { leasehold::Once::Ran { .. } => {} leasehold::Once::Failed { .. } => {} leasehold::Once::AlreadyDone { .. } => {} leasehold::Once::Busy { .. } => {} } }
fn Once_is_Send<T, E>(value: leasehold::Once<T, E>) -> impl std::marker::Send where E: std::marker::Send, T: std::marker::Send { value }
fn Once_is_Sync<T, E>(value: leasehold::Once<T, E>) -> impl std::marker::Sync where E: std::marker::Sync, T: std::marker::Sync { value }
fn Once_is_Unpin<T, E>(value: leasehold::Once<T, E>) -> impl std::marker::Unpin where E: std::marker::Unpin, T: std::marker::Unpin { value }
fn Once_is_UnwindSafe<T, E>(value: leasehold::Once<T, E>) -> impl std::panic::UnwindSafe where E: std::panic::UnwindSafe, T: std::panic::UnwindSafe { value }
fn Once_is_RefUnwindSafe<T, E>(value: leasehold::Once<T, E>) -> impl std::panic::RefUnwindSafe where E: std::panic::RefUnwindSafe, T: std::panic::RefUnwindSafe { value }
fn Once_is_Debug<T, E>(value: leasehold::Once<T, E>) -> impl std::fmt::Debug where T: std::fmt::Debug, E: std::fmt::Debug { value }
use leasehold::OpenSlot as _;
fn OpenSlot(value: leasehold::OpenSlot) -> leasehold::OpenSlot { value }
fn OpenSlot_recheck<'this>(this: &'this leasehold::OpenSlot, held: &leasehold::Held) -> impl std::future::Future<Output = std::result::Result<std::option::Option<leasehold::Success>, leasehold::Error>> + Send { <leasehold::OpenSlot>::recheck(this, held) }
fn OpenSlot_record_success<'this>(this: &'this leasehold::OpenSlot, held: &leasehold::Held) -> impl std::future::Future<Output = std::result::Result<leasehold::Success, leasehold::Error>> + Send { <leasehold::OpenSlot>::record_success(this, held) }
fn OpenSlot_is_Send(value: leasehold::OpenSlot) -> impl std::marker::Send { value }
fn OpenSlot_is_Sync(value: leasehold::OpenSlot) -> impl std::marker::Sync { value }
fn OpenSlot_is_Unpin(value: leasehold::OpenSlot) -> impl std::marker::Unpin { value }
fn OpenSlot_is_Debug(value: leasehold::OpenSlot) -> impl std::fmt::Debug { value }
fn OpenSlot_is_Clone(value: leasehold::OpenSlot) -> impl std::clone::Clone { value }
fn Phase_11() -> leasehold::Phase { leasehold::Phase::Record }
fn QuorumClient_health<'this>(this: &'this leasehold::QuorumClient) -> impl std::future::Future<Output = leasehold::Health> + Send { <leasehold::QuorumClient>::health(this) }
use leasehold::Ran as _;
fn Ran<T>(value: leasehold::Ran<T>) -> leasehold::Ran<T> { value }
fn Ran_2<T>(value: leasehold::Ran<T>) -> (T,) { let leasehold::Ran { output: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Ran_3<T>(value: leasehold::Ran<T>) -> (std::result::Result<leasehold::Success, leasehold::Error>,) { let leasehold::Ran { record: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Ran_4<T>(value: leasehold::Ran<T>) -> (std::result::Result<leasehold::Outcome, leasehold::Error>,) { let leasehold::Ran { release: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Ran_is_Send<T>(value: leasehold::Ran<T>) -> impl std::marker::Send where T: std::marker::Send { value }
fn Ran_is_Sync<T>(value: leasehold::Ran<T>) -> impl std::marker::Sync where T: std::marker::Sync { value }
fn Ran_is_Unpin<T>(value: leasehold::Ran<T>) -> impl std::marker::Unpin where T: std::marker::Unpin { value }
fn Ran_is_UnwindSafe<T>(value: leasehold::Ran<T>) -> impl std::panic::UnwindSafe where T: std::panic::UnwindSafe { value }
fn Ran_is_RefUnwindSafe<T>(value: leasehold::Ran<T>) -> impl std::panic::RefUnwindSafe where T: std::panic::RefUnwindSafe { value }
fn Ran_is_Debug<T>(value: leasehold::Ran<T>) -> impl std::fmt::Debug where T: std::fmt::Debug { value }
fn RwLock_stall_after(this: leasehold::RwLock, limit: std::time::Duration) -> (std::result::Result<leasehold::RwLock, leasehold::Error>,) { let exact = (<leasehold::RwLock>::stall_after(this, limit),); exact }
fn RwLock_on_wait(this: leasehold::RwLock, callback: impl std::ops::Fn(&leasehold::Busy) + std::marker::Send + std::marker::Sync + 'static) -> (leasehold::RwLock,) { let exact = (<leasehold::RwLock>::on_wait(this, callback),); exact }
fn SeenShares_requested_size<'this>(this: &'this leasehold::SeenShares) -> (std::option::Option<u64>,) { let exact = (<leasehold::SeenShares>::requested_size(this),); exact }
fn Semaphore_stall_after(this: leasehold::Semaphore, limit: std::time::Duration) -> (std::result::Result<leasehold::Semaphore, leasehold::Error>,) { let exact = (<leasehold::Semaphore>::stall_after(this, limit),); exact }
fn Semaphore_on_wait(this: leasehold::Semaphore, callback: impl std::ops::Fn(&leasehold::Busy) + std::marker::Send + std::marker::Sync + 'static) -> (leasehold::Semaphore,) { let exact = (<leasehold::Semaphore>::on_wait(this, callback),); exact }
use leasehold::Slot as _;
fn Slot(value: leasehold::Slot) -> leasehold::Slot { value }
fn Slot_named(name: &str) -> (std::result::Result<leasehold::Slot, leasehold::Error>,) { let exact = (<leasehold::Slot>::named(name),); exact }
fn Slot_every(period: std::time::Duration) -> (std::result::Result<leasehold::Slot, leasehold::Error>,) { let exact = (<leasehold::Slot>::every(period),); exact }
fn Slot_retention(this: leasehold::Slot, retention: std::time::Duration) -> (std::result::Result<leasehold::Slot, leasehold::Error>,) { let exact = (<leasehold::Slot>::retention(this, retention),); exact }
fn Slot_is_Send(value: leasehold::Slot) -> impl std::marker::Send { value }
fn Slot_is_Sync(value: leasehold::Slot) -> impl std::marker::Sync { value }
fn Slot_is_Unpin(value: leasehold::Slot) -> impl std::marker::Unpin { value }
fn Slot_is_UnwindSafe(value: leasehold::Slot) -> impl std::panic::UnwindSafe { value }
fn Slot_is_RefUnwindSafe(value: leasehold::Slot) -> impl std::panic::RefUnwindSafe { value }
fn Slot_is_Debug(value: leasehold::Slot) -> impl std::fmt::Debug { value }
fn Slot_is_Clone(value: leasehold::Slot) -> impl std::clone::Clone { value }
fn Slot_is_PartialEq(value: leasehold::Slot) -> impl std::cmp::PartialEq { value }
fn Slot_is_Eq(value: leasehold::Slot) -> impl std::cmp::Eq { value }
use leasehold::SlotState as _;
fn SlotState(value: leasehold::SlotState) -> leasehold::SlotState { value }
fn SlotState_2(value: leasehold::SlotState) -> (leasehold::OpenSlot,) { let leasehold::SlotState::Open { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn SlotState_3(field0: leasehold::OpenSlot) -> leasehold::SlotState { leasehold::SlotState::Open(field0) }
fn SlotState_4(value: leasehold::SlotState) -> (leasehold::Success,) { let leasehold::SlotState::Closed { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn SlotState_5(field0: leasehold::Success) -> leasehold::SlotState { leasehold::SlotState::Closed(field0) }
fn SlotState_6(value: leasehold::SlotState) { match value { leasehold::SlotState::Open { .. } => {} leasehold::SlotState::Closed { .. } => {} } }
fn SlotState_is_Send(value: leasehold::SlotState) -> impl std::marker::Send { value }
fn SlotState_is_Sync(value: leasehold::SlotState) -> impl std::marker::Sync { value }
fn SlotState_is_Unpin(value: leasehold::SlotState) -> impl std::marker::Unpin { value }
fn SlotState_is_From(value: leasehold::blocking::SlotState) -> impl std::convert::From<leasehold::SlotState> { value }
fn SlotState_is_Debug(value: leasehold::SlotState) -> impl std::fmt::Debug { value }
fn SlotState_is_Clone(value: leasehold::SlotState) -> impl std::clone::Clone { value }
use leasehold::Success as _;
fn Success(value: leasehold::Success) -> leasehold::Success { value }
fn Success_holder<'this>(this: &'this leasehold::Success) -> (&'this leasehold::ClientHolder,) { let exact = (<leasehold::Success>::holder(this),); exact }
fn Success_token<'this>(this: &'this leasehold::Success) -> (u64,) { let exact = (<leasehold::Success>::token(this),); exact }
fn Success_finished_at<'this>(this: &'this leasehold::Success) -> (std::time::SystemTime,) { let exact = (<leasehold::Success>::finished_at(this),); exact }
fn Success_age<'this>(this: &'this leasehold::Success) -> (std::time::Duration,) { let exact = (<leasehold::Success>::age(this),); exact }
fn Success_slot_name<'this>(this: &'this leasehold::Success) -> (std::option::Option<std::string::String>,) { let exact = (<leasehold::Success>::slot_name(this),); exact }
fn Success_period<'this>(this: &'this leasehold::Success) -> (std::option::Option<std::ops::Range<std::time::SystemTime>>,) { let exact = (<leasehold::Success>::period(this),); exact }
fn Success_is_Send(value: leasehold::Success) -> impl std::marker::Send { value }
fn Success_is_Sync(value: leasehold::Success) -> impl std::marker::Sync { value }
fn Success_is_Unpin(value: leasehold::Success) -> impl std::marker::Unpin { value }
fn Success_is_UnwindSafe(value: leasehold::Success) -> impl std::panic::UnwindSafe { value }
fn Success_is_RefUnwindSafe(value: leasehold::Success) -> impl std::panic::RefUnwindSafe { value }
fn Success_is_Debug(value: leasehold::Success) -> impl std::fmt::Debug { value }
fn Success_is_Clone(value: leasehold::Success) -> impl std::clone::Clone { value }
fn Success_is_Display(value: leasehold::Success) -> impl std::fmt::Display { value }
use leasehold::Topology as _;
fn Topology(value: leasehold::Topology) -> leasehold::Topology { value }
fn Topology_2() -> leasehold::Topology { leasehold::Topology::Auto }
fn Topology_3() -> leasehold::Topology { leasehold::Topology::Standalone }
fn Topology_4() -> leasehold::Topology { leasehold::Topology::Sentinel }
fn Topology_5() -> leasehold::Topology { leasehold::Topology::Cluster }
fn Topology_6() -> leasehold::Topology { leasehold::Topology::Proxy }
fn Topology_is_Send(value: leasehold::Topology) -> impl std::marker::Send { value }
fn Topology_is_Sync(value: leasehold::Topology) -> impl std::marker::Sync { value }
fn Topology_is_Unpin(value: leasehold::Topology) -> impl std::marker::Unpin { value }
fn Topology_is_UnwindSafe(value: leasehold::Topology) -> impl std::panic::UnwindSafe { value }
fn Topology_is_RefUnwindSafe(value: leasehold::Topology) -> impl std::panic::RefUnwindSafe { value }
fn Topology_is_Debug(value: leasehold::Topology) -> impl std::fmt::Debug { value }
fn Topology_is_Clone(value: leasehold::Topology) -> impl std::clone::Clone { value }
fn Topology_is_Copy(value: leasehold::Topology) -> impl std::marker::Copy { value }
fn Topology_is_PartialEq(value: leasehold::Topology) -> impl std::cmp::PartialEq { value }
fn Topology_is_Eq(value: leasehold::Topology) -> impl std::cmp::Eq { value }
fn Topology_is_Hash(value: leasehold::Topology) -> impl std::hash::Hash { value }
fn Topology_is_Default(value: leasehold::Topology) -> impl std::default::Default { value }
fn Topology_is_Display(value: leasehold::Topology) -> impl std::fmt::Display { value }
use leasehold::Watch as _;
fn Watch<T>(value: leasehold::Watch<T>) -> leasehold::Watch<T> { value }
fn Watch_next<'this, T>(this: &'this mut leasehold::Watch<T>) -> impl std::future::Future<Output = std::option::Option<std::result::Result<T, leasehold::Error>>> { <leasehold::Watch<T>>::next(this) }
fn Watch_next_is_Send<'this, T>(this: &'this mut leasehold::Watch<T>) -> impl std::future::Future<Output = std::option::Option<std::result::Result<T, leasehold::Error>>> + Send { <leasehold::Watch<T>>::next(this) }
fn Watch_is_Send<T>(value: leasehold::Watch<T>) -> impl std::marker::Send { value }
fn Watch_is_Sync<T>(value: leasehold::Watch<T>) -> impl std::marker::Sync { value }
fn Watch_is_Unpin<T>(value: leasehold::Watch<T>) -> impl std::marker::Unpin { value }
fn Watch_is_Stream<T>(value: leasehold::Watch<T>) -> impl futures_util::Stream<Item = std::result::Result<T, leasehold::Error>> { value }
fn Watch_is_Debug<T>(value: leasehold::Watch<T>) -> impl std::fmt::Debug { value }
use leasehold::blocking as _;
use leasehold::blocking::AllAttempt as _;
fn blocking_AllAttempt(value: leasehold::blocking::AllAttempt) -> leasehold::blocking::AllAttempt { value }
fn blocking_AllAttempt_2(value: leasehold::blocking::AllAttempt) -> (leasehold::blocking::AllGuard,) { let leasehold::blocking::AllAttempt::Acquired { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn blocking_AllAttempt_3(field0: leasehold::blocking::AllGuard) -> leasehold::blocking::AllAttempt { leasehold::blocking::AllAttempt::Acquired(field0) }
fn blocking_AllAttempt_4(value: leasehold::blocking::AllAttempt) -> (leasehold::Busy,) { let leasehold::blocking::AllAttempt::Busy { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn blocking_AllAttempt_5(field0: leasehold::Busy) -> leasehold::blocking::AllAttempt { leasehold::blocking::AllAttempt::Busy(field0) }
fn blocking_AllAttempt_6(value: leasehold::blocking::AllAttempt) { match value { leasehold::blocking::AllAttempt::Acquired { .. } => {} leasehold::blocking::AllAttempt::Busy { .. } => {} } }
fn blocking_AllAttempt_acquired(this: leasehold::blocking::AllAttempt) -> (std::option::Option<leasehold::blocking::AllGuard>,) { let exact = (<leasehold::blocking::AllAttempt>::acquired(this),); exact }
fn blocking_AllAttempt_is_busy<'this>(this: &'this leasehold::blocking::AllAttempt) -> (bool,) { let exact = (<leasehold::blocking::AllAttempt>::is_busy(this),); exact }
fn blocking_AllAttempt_is_Send(value: leasehold::blocking::AllAttempt) -> impl std::marker::Send { value }
fn blocking_AllAttempt_is_Sync(value: leasehold::blocking::AllAttempt) -> impl std::marker::Sync { value }
fn blocking_AllAttempt_is_Unpin(value: leasehold::blocking::AllAttempt) -> impl std::marker::Unpin { value }
fn blocking_AllAttempt_is_Debug(value: leasehold::blocking::AllAttempt) -> impl std::fmt::Debug { value }
use leasehold::blocking::AllGuard as _;
fn blocking_AllGuard(value: leasehold::blocking::AllGuard) -> leasehold::blocking::AllGuard { value }
fn blocking_AllGuard_held<'this>(this: &'this leasehold::blocking::AllGuard) -> (leasehold::blocking::AllHeld,) { let exact = (<leasehold::blocking::AllGuard>::held(this),); exact }
fn blocking_AllGuard_reenter<'this>(this: &'this leasehold::blocking::AllGuard) -> (leasehold::blocking::AllGuard,) { let exact = (<leasehold::blocking::AllGuard>::reenter(this),); exact }
fn blocking_AllGuard_release(this: leasehold::blocking::AllGuard) -> (std::result::Result<leasehold::Outcome, leasehold::Error>,) { let exact = (<leasehold::blocking::AllGuard>::release(this),); exact }
fn blocking_AllGuard_extend_to<'this>(this: &'this leasehold::blocking::AllGuard, duration: std::time::Duration) -> (std::result::Result<std::time::Duration, leasehold::Error>,) { let exact = (<leasehold::blocking::AllGuard>::extend_to(this, duration),); exact }
fn blocking_AllGuard_is_Send(value: leasehold::blocking::AllGuard) -> impl std::marker::Send { value }
fn blocking_AllGuard_is_Sync(value: leasehold::blocking::AllGuard) -> impl std::marker::Sync { value }
fn blocking_AllGuard_is_Unpin(value: leasehold::blocking::AllGuard) -> impl std::marker::Unpin { value }
fn blocking_AllGuard_is_Deref(value: leasehold::blocking::AllGuard) -> impl std::ops::Deref<Target = leasehold::blocking::AllHeld> { value }
fn blocking_AllGuard_is_Debug(value: leasehold::blocking::AllGuard) -> impl std::fmt::Debug { value }
use leasehold::blocking::AllHeld as _;
fn blocking_AllHeld(value: leasehold::blocking::AllHeld) -> leasehold::blocking::AllHeld { value }
fn blocking_AllHeld_token<'this>(this: &'this leasehold::blocking::AllHeld, lock: &str) -> (std::option::Option<leasehold_fencing::Token>,) { let exact = (<leasehold::blocking::AllHeld>::token(this, lock),); exact }
fn blocking_AllHeld_is_held<'this>(this: &'this leasehold::blocking::AllHeld) -> (bool,) { let exact = (<leasehold::blocking::AllHeld>::is_held(this),); exact }
fn blocking_AllHeld_progress<'this>(this: &'this leasehold::blocking::AllHeld) -> ((),) { let exact = (<leasehold::blocking::AllHeld>::progress(this),); exact }
fn blocking_AllHeld_remaining<'this>(this: &'this leasehold::blocking::AllHeld) -> (std::time::Duration,) { let exact = (<leasehold::blocking::AllHeld>::remaining(this),); exact }
fn blocking_AllHeld_state<'this>(this: &'this leasehold::blocking::AllHeld) -> (leasehold::HoldState,) { let exact = (<leasehold::blocking::AllHeld>::state(this),); exact }
fn blocking_AllHeld_confirm<'this>(this: &'this leasehold::blocking::AllHeld) -> (std::result::Result<std::time::Duration, leasehold::Error>,) { let exact = (<leasehold::blocking::AllHeld>::confirm(this),); exact }
fn blocking_AllHeld_holds<'this>(this: &'this leasehold::blocking::AllHeld) -> impl std::iter::Iterator<Item = leasehold::blocking::Held> + Send { <leasehold::blocking::AllHeld>::holds(this) }
fn blocking_AllHeld_lost<'this>(this: &'this leasehold::blocking::AllHeld) -> (leasehold::LostReason,) { let exact = (<leasehold::blocking::AllHeld>::lost(this),); exact }
fn blocking_AllHeld_scope<'this, T>(this: &'this leasehold::blocking::AllHeld, work: impl std::ops::FnOnce() -> T) -> (T,) { let exact = (<leasehold::blocking::AllHeld>::scope::<T>(this, work),); exact }
fn blocking_AllHeld_is_Send(value: leasehold::blocking::AllHeld) -> impl std::marker::Send { value }
fn blocking_AllHeld_is_Sync(value: leasehold::blocking::AllHeld) -> impl std::marker::Sync { value }
fn blocking_AllHeld_is_Unpin(value: leasehold::blocking::AllHeld) -> impl std::marker::Unpin { value }
fn blocking_AllHeld_is_Debug(value: leasehold::blocking::AllHeld) -> impl std::fmt::Debug { value }
fn blocking_AllHeld_is_Clone(value: leasehold::blocking::AllHeld) -> impl std::clone::Clone { value }
use leasehold::blocking::AllLocks as _;
fn blocking_AllLocks(value: leasehold::blocking::AllLocks) -> leasehold::blocking::AllLocks { value }
fn blocking_AllLocks_renewed(this: leasehold::blocking::AllLocks, lease: std::time::Duration) -> (std::result::Result<leasehold::blocking::AllLocks, leasehold::Error>,) { let exact = (<leasehold::blocking::AllLocks>::renewed(this, lease),); exact }
fn blocking_AllLocks_fixed(this: leasehold::blocking::AllLocks, lease: std::time::Duration) -> (std::result::Result<leasehold::blocking::AllLocks, leasehold::Error>,) { let exact = (<leasehold::blocking::AllLocks>::fixed(this, lease),); exact }
fn blocking_AllLocks_max_hold(this: leasehold::blocking::AllLocks, limit: std::time::Duration) -> (std::result::Result<leasehold::blocking::AllLocks, leasehold::Error>,) { let exact = (<leasehold::blocking::AllLocks>::max_hold(this, limit),); exact }
fn blocking_AllLocks_stall_after(this: leasehold::blocking::AllLocks, limit: std::time::Duration) -> (std::result::Result<leasehold::blocking::AllLocks, leasehold::Error>,) { let exact = (<leasehold::blocking::AllLocks>::stall_after(this, limit),); exact }
fn blocking_AllLocks_max_waiters(this: leasehold::blocking::AllLocks, limit: u32) -> (std::result::Result<leasehold::blocking::AllLocks, leasehold::Error>,) { let exact = (<leasehold::blocking::AllLocks>::max_waiters(this, limit),); exact }
fn blocking_AllLocks_label(this: leasehold::blocking::AllLocks, label: &str) -> (std::result::Result<leasehold::blocking::AllLocks, leasehold::Error>,) { let exact = (<leasehold::blocking::AllLocks>::label(this, label),); exact }
fn blocking_AllLocks_on_wait(this: leasehold::blocking::AllLocks, callback: impl std::ops::Fn(&leasehold::Busy) + std::marker::Send + std::marker::Sync + 'static) -> (leasehold::blocking::AllLocks,) { let exact = (<leasehold::blocking::AllLocks>::on_wait(this, callback),); exact }
fn blocking_AllLocks_metrics_class(this: leasehold::blocking::AllLocks, class: &str) -> (leasehold::blocking::AllLocks,) { let exact = (<leasehold::blocking::AllLocks>::metrics_class(this, class),); exact }
fn blocking_AllLocks_names<'this>(this: &'this leasehold::blocking::AllLocks) -> impl std::iter::Iterator<Item = &'this str> + Send { <leasehold::blocking::AllLocks>::names(this) }
fn blocking_AllLocks_acquire<'this>(this: &'this leasehold::blocking::AllLocks) -> (std::result::Result<leasehold::blocking::AllGuard, leasehold::Error>,) { let exact = (<leasehold::blocking::AllLocks>::acquire(this),); exact }
fn blocking_AllLocks_try_acquire<'this>(this: &'this leasehold::blocking::AllLocks) -> (std::result::Result<leasehold::blocking::AllAttempt, leasehold::Error>,) { let exact = (<leasehold::blocking::AllLocks>::try_acquire(this),); exact }
fn blocking_AllLocks_acquire_within<'this>(this: &'this leasehold::blocking::AllLocks, within: std::time::Duration) -> (std::result::Result<leasehold::blocking::AllAttempt, leasehold::Error>,) { let exact = (<leasehold::blocking::AllLocks>::acquire_within(this, within),); exact }
fn blocking_AllLocks_locks<'this>(this: &'this leasehold::blocking::AllLocks) -> impl std::iter::Iterator<Item = leasehold::blocking::Lock> + Send { <leasehold::blocking::AllLocks>::locks(this) }
fn blocking_AllLocks_run<'this, T>(this: &'this leasehold::blocking::AllLocks, work: impl std::ops::FnOnce(leasehold::blocking::AllHeld) -> T) -> (std::result::Result<leasehold::Done<T>, leasehold::Error>,) { let exact = (<leasehold::blocking::AllLocks>::run::<T>(this, work),); exact }
fn blocking_AllLocks_is_Send(value: leasehold::blocking::AllLocks) -> impl std::marker::Send { value }
fn blocking_AllLocks_is_Sync(value: leasehold::blocking::AllLocks) -> impl std::marker::Sync { value }
fn blocking_AllLocks_is_Unpin(value: leasehold::blocking::AllLocks) -> impl std::marker::Unpin { value }
fn blocking_AllLocks_is_Debug(value: leasehold::blocking::AllLocks) -> impl std::fmt::Debug { value }
fn blocking_AllLocks_is_Clone(value: leasehold::blocking::AllLocks) -> impl std::clone::Clone { value }
use leasehold::blocking::Attempt as _;
fn blocking_Attempt(value: leasehold::blocking::Attempt) -> leasehold::blocking::Attempt { value }
fn blocking_Attempt_2(value: leasehold::blocking::Attempt) -> (leasehold::blocking::Guard,) { let leasehold::blocking::Attempt::Acquired { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn blocking_Attempt_3(field0: leasehold::blocking::Guard) -> leasehold::blocking::Attempt { leasehold::blocking::Attempt::Acquired(field0) }
fn blocking_Attempt_4(value: leasehold::blocking::Attempt) -> (leasehold::Busy,) { let leasehold::blocking::Attempt::Busy { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn blocking_Attempt_5(field0: leasehold::Busy) -> leasehold::blocking::Attempt { leasehold::blocking::Attempt::Busy(field0) }
fn blocking_Attempt_6(value: leasehold::blocking::Attempt) { match value { leasehold::blocking::Attempt::Acquired { .. } => {} leasehold::blocking::Attempt::Busy { .. } => {} } }
fn blocking_Attempt_acquired(this: leasehold::blocking::Attempt) -> (std::option::Option<leasehold::blocking::Guard>,) { let exact = (<leasehold::blocking::Attempt>::acquired(this),); exact }
fn blocking_Attempt_is_busy<'this>(this: &'this leasehold::blocking::Attempt) -> (bool,) { let exact = (<leasehold::blocking::Attempt>::is_busy(this),); exact }
fn blocking_Attempt_is_Send(value: leasehold::blocking::Attempt) -> impl std::marker::Send { value }
fn blocking_Attempt_is_Sync(value: leasehold::blocking::Attempt) -> impl std::marker::Sync { value }
fn blocking_Attempt_is_Unpin(value: leasehold::blocking::Attempt) -> impl std::marker::Unpin { value }
fn blocking_Attempt_is_Debug(value: leasehold::blocking::Attempt) -> impl std::fmt::Debug { value }
use leasehold::blocking::Barrier as _;
fn blocking_Barrier(value: leasehold::blocking::Barrier) -> leasehold::blocking::Barrier { value }
fn blocking_Barrier_name<'this>(this: &'this leasehold::blocking::Barrier) -> (&'this str,) { let exact = (<leasehold::blocking::Barrier>::name(this),); exact }
fn blocking_Barrier_wait<'this>(this: &'this leasehold::blocking::Barrier) -> (std::result::Result<(), leasehold::Error>,) { let exact = (<leasehold::blocking::Barrier>::wait(this),); exact }
fn blocking_Barrier_wait_within<'this>(this: &'this leasehold::blocking::Barrier, within: std::time::Duration) -> (std::result::Result<bool, leasehold::Error>,) { let exact = (<leasehold::blocking::Barrier>::wait_within(this, within),); exact }
fn blocking_Barrier_is_Send(value: leasehold::blocking::Barrier) -> impl std::marker::Send { value }
fn blocking_Barrier_is_Sync(value: leasehold::blocking::Barrier) -> impl std::marker::Sync { value }
fn blocking_Barrier_is_Unpin(value: leasehold::blocking::Barrier) -> impl std::marker::Unpin { value }
fn blocking_Barrier_is_Debug(value: leasehold::blocking::Barrier) -> impl std::fmt::Debug { value }
fn blocking_Barrier_is_Clone(value: leasehold::blocking::Barrier) -> impl std::clone::Clone { value }
use leasehold::blocking::Client as _;
fn blocking_Client(value: leasehold::blocking::Client) -> leasehold::blocking::Client { value }
fn blocking_Client_connect(url: &str) -> (std::result::Result<leasehold::blocking::Client, leasehold::Error>,) { let exact = (<leasehold::blocking::Client>::connect(url),); exact }
fn blocking_Client_builder(url: &str) -> (leasehold::ClientBuilder<leasehold::blocking::Client>,) { let exact = (<leasehold::blocking::Client>::builder(url),); exact }
fn blocking_Client_builder_from_fred(client: &fred::clients::Client) -> (leasehold::ClientBuilder<leasehold::blocking::Client>,) { let exact = (<leasehold::blocking::Client>::builder_from_fred(client),); exact }
fn blocking_Client_all<'this, N>(this: &'this leasehold::blocking::Client, names: impl std::iter::IntoIterator<Item = N>) -> (std::result::Result<leasehold::blocking::AllLocks, leasehold::Error>,) where N: std::convert::AsRef<str> { let exact = (<leasehold::blocking::Client>::all::<N>(this, names),); exact }
fn blocking_Client_as_async<'this>(this: &'this leasehold::blocking::Client) -> (&'this leasehold::Client,) { let exact = (<leasehold::blocking::Client>::as_async(this),); exact }
fn blocking_Client_lock<'this>(this: &'this leasehold::blocking::Client, name: &str) -> (std::result::Result<leasehold::blocking::Lock, leasehold::Error>,) { let exact = (<leasehold::blocking::Client>::lock(this, name),); exact }
fn blocking_Client_election<'this>(this: &'this leasehold::blocking::Client, name: &str) -> (std::result::Result<leasehold::blocking::Election, leasehold::Error>,) { let exact = (<leasehold::blocking::Client>::election(this, name),); exact }
fn blocking_Client_rw_lock<'this>(this: &'this leasehold::blocking::Client, name: &str) -> (std::result::Result<leasehold::blocking::RwLock, leasehold::Error>,) { let exact = (<leasehold::blocking::Client>::rw_lock(this, name),); exact }
fn blocking_Client_semaphore<'this>(this: &'this leasehold::blocking::Client, name: &str, size: u32) -> (std::result::Result<leasehold::blocking::Semaphore, leasehold::Error>,) { let exact = (<leasehold::blocking::Client>::semaphore(this, name, size),); exact }
fn blocking_Client_latch<'this>(this: &'this leasehold::blocking::Client, name: &str) -> (std::result::Result<leasehold::blocking::Latch, leasehold::Error>,) { let exact = (<leasehold::blocking::Client>::latch(this, name),); exact }
fn blocking_Client_barrier<'this>(this: &'this leasehold::blocking::Client, name: &str, parties: u32) -> (std::result::Result<leasehold::blocking::Barrier, leasehold::Error>,) { let exact = (<leasehold::blocking::Client>::barrier(this, name, parties),); exact }
fn blocking_Client_adopt<'this>(this: &'this leasehold::blocking::Client, hand_off: &leasehold::HandOff) -> (std::result::Result<leasehold::blocking::Guard, leasehold::Error>,) { let exact = (<leasehold::blocking::Client>::adopt(this, hand_off),); exact }
fn blocking_Client_address<'this>(this: &'this leasehold::blocking::Client) -> (&'this str,) { let exact = (<leasehold::blocking::Client>::address(this),); exact }
fn blocking_Client_topology<'this>(this: &'this leasehold::blocking::Client) -> (leasehold::Topology,) { let exact = (<leasehold::blocking::Client>::topology(this),); exact }
fn blocking_Client_primaries<'this>(this: &'this leasehold::blocking::Client) -> (std::result::Result<std::vec::Vec<leasehold::ConnectionInfo>, leasehold::Error>,) { let exact = (<leasehold::blocking::Client>::primaries(this),); exact }
fn blocking_Client_health<'this>(this: &'this leasehold::blocking::Client) -> (leasehold::Health,) { let exact = (<leasehold::blocking::Client>::health(this),); exact }
fn blocking_Client_close_within<'this>(this: &'this leasehold::blocking::Client, within: std::time::Duration) -> ((),) { let exact = (<leasehold::blocking::Client>::close_within(this, within),); exact }
fn blocking_Client_is_Send(value: leasehold::blocking::Client) -> impl std::marker::Send { value }
fn blocking_Client_is_Sync(value: leasehold::blocking::Client) -> impl std::marker::Sync { value }
fn blocking_Client_is_Unpin(value: leasehold::blocking::Client) -> impl std::marker::Unpin { value }
fn blocking_Client_is_Debug(value: leasehold::blocking::Client) -> impl std::fmt::Debug { value }
fn blocking_Client_is_Clone(value: leasehold::blocking::Client) -> impl std::clone::Clone { value }
use leasehold::blocking::Election as _;
fn blocking_Election(value: leasehold::blocking::Election) -> leasehold::blocking::Election { value }
fn blocking_Election_name<'this>(this: &'this leasehold::blocking::Election) -> (&'this str,) { let exact = (<leasehold::blocking::Election>::name(this),); exact }
fn blocking_Election_renewed(this: leasehold::blocking::Election, lease: std::time::Duration) -> (std::result::Result<leasehold::blocking::Election, leasehold::Error>,) { let exact = (<leasehold::blocking::Election>::renewed(this, lease),); exact }
fn blocking_Election_stall_after(this: leasehold::blocking::Election, limit: std::time::Duration) -> (std::result::Result<leasehold::blocking::Election, leasehold::Error>,) { let exact = (<leasehold::blocking::Election>::stall_after(this, limit),); exact }
fn blocking_Election_label(this: leasehold::blocking::Election, label: &str) -> (std::result::Result<leasehold::blocking::Election, leasehold::Error>,) { let exact = (<leasehold::blocking::Election>::label(this, label),); exact }
fn blocking_Election_campaign<'this>(this: &'this leasehold::blocking::Election, value: &str) -> (std::result::Result<leasehold::blocking::Leadership, leasehold::Error>,) { let exact = (<leasehold::blocking::Election>::campaign(this, value),); exact }
fn blocking_Election_leader<'this>(this: &'this leasehold::blocking::Election) -> (std::result::Result<std::option::Option<leasehold::Leader>, leasehold::Error>,) { let exact = (<leasehold::blocking::Election>::leader(this),); exact }
fn blocking_Election_observe<'this>(this: &'this leasehold::blocking::Election) -> (leasehold::blocking::Watch<std::option::Option<leasehold::Leader>>,) { let exact = (<leasehold::blocking::Election>::observe(this),); exact }
fn blocking_Election_run<'this, T>(this: &'this leasehold::blocking::Election, value: &str, work: impl std::ops::FnMut(leasehold::blocking::Held) -> T) -> (std::result::Result<leasehold::Done<T>, leasehold::Error>,) { let exact = (<leasehold::blocking::Election>::run::<T>(this, value, work),); exact }
fn blocking_Election_is_Send(value: leasehold::blocking::Election) -> impl std::marker::Send { value }
fn blocking_Election_is_Sync(value: leasehold::blocking::Election) -> impl std::marker::Sync { value }
fn blocking_Election_is_Unpin(value: leasehold::blocking::Election) -> impl std::marker::Unpin { value }
fn blocking_Election_is_Debug(value: leasehold::blocking::Election) -> impl std::fmt::Debug { value }
fn blocking_Election_is_Clone(value: leasehold::blocking::Election) -> impl std::clone::Clone { value }
use leasehold::blocking::Guard as _;
fn blocking_Guard(value: leasehold::blocking::Guard) -> leasehold::blocking::Guard { value }
fn blocking_Guard_held<'this>(this: &'this leasehold::blocking::Guard) -> (leasehold::blocking::Held,) { let exact = (<leasehold::blocking::Guard>::held(this),); exact }
fn blocking_Guard_reenter<'this>(this: &'this leasehold::blocking::Guard) -> (leasehold::blocking::Guard,) { let exact = (<leasehold::blocking::Guard>::reenter(this),); exact }
fn blocking_Guard_release(this: leasehold::blocking::Guard) -> (std::result::Result<leasehold::Outcome, leasehold::Error>,) { let exact = (<leasehold::blocking::Guard>::release(this),); exact }
fn blocking_Guard_owner<'this>(this: &'this leasehold::blocking::Guard) -> (leasehold::Owner,) { let exact = (<leasehold::blocking::Guard>::owner(this),); exact }
fn blocking_Guard_hand_off<'this>(this: &'this leasehold::blocking::Guard) -> (std::result::Result<leasehold::HandOff, leasehold::Error>,) { let exact = (<leasehold::blocking::Guard>::hand_off(this),); exact }
fn blocking_Guard_extend_to<'this>(this: &'this leasehold::blocking::Guard, duration: std::time::Duration) -> (std::result::Result<std::time::Duration, leasehold::Error>,) { let exact = (<leasehold::blocking::Guard>::extend_to(this, duration),); exact }
fn blocking_Guard_downgrade<'this>(this: &'this leasehold::blocking::Guard) -> (std::result::Result<(), leasehold::Error>,) { let exact = (<leasehold::blocking::Guard>::downgrade(this),); exact }
fn blocking_Guard_upgrade<'this>(this: &'this leasehold::blocking::Guard) -> (std::result::Result<bool, leasehold::Error>,) { let exact = (<leasehold::blocking::Guard>::upgrade(this),); exact }
fn blocking_Guard_is_Send(value: leasehold::blocking::Guard) -> impl std::marker::Send { value }
fn blocking_Guard_is_Sync(value: leasehold::blocking::Guard) -> impl std::marker::Sync { value }
fn blocking_Guard_is_Unpin(value: leasehold::blocking::Guard) -> impl std::marker::Unpin { value }
fn blocking_Guard_is_Deref(value: leasehold::blocking::Guard) -> impl std::ops::Deref<Target = leasehold::blocking::Held> { value }
fn blocking_Guard_is_Debug(value: leasehold::blocking::Guard) -> impl std::fmt::Debug { value }
fn blocking_Guard_is_Holding(value: leasehold::blocking::Guard) -> impl leasehold_fencing::Holding { value }
use leasehold::blocking::Held as _;
fn blocking_Held(value: leasehold::blocking::Held) -> leasehold::blocking::Held { value }
fn blocking_Held_lock<'this>(this: &'this leasehold::blocking::Held) -> (&'this str,) { let exact = (<leasehold::blocking::Held>::lock(this),); exact }
fn blocking_Held_owner_id<'this>(this: &'this leasehold::blocking::Held) -> (std::string::String,) { let exact = (<leasehold::blocking::Held>::owner_id(this),); exact }
fn blocking_Held_token<'this>(this: &'this leasehold::blocking::Held) -> (leasehold_fencing::Token,) { let exact = (<leasehold::blocking::Held>::token(this),); exact }
fn blocking_Held_is_held<'this>(this: &'this leasehold::blocking::Held) -> (bool,) { let exact = (<leasehold::blocking::Held>::is_held(this),); exact }
fn blocking_Held_progress<'this>(this: &'this leasehold::blocking::Held) -> ((),) { let exact = (<leasehold::blocking::Held>::progress(this),); exact }
fn blocking_Held_hold_count<'this>(this: &'this leasehold::blocking::Held) -> (u32,) { let exact = (<leasehold::blocking::Held>::hold_count(this),); exact }
fn blocking_Held_remaining<'this>(this: &'this leasehold::blocking::Held) -> (std::time::Duration,) { let exact = (<leasehold::blocking::Held>::remaining(this),); exact }
fn blocking_Held_state<'this>(this: &'this leasehold::blocking::Held) -> (leasehold::HoldState,) { let exact = (<leasehold::blocking::Held>::state(this),); exact }
fn blocking_Held_cancellation_token<'this>(this: &'this leasehold::blocking::Held) -> (tokio_util::sync::CancellationToken,) { let exact = (<leasehold::blocking::Held>::cancellation_token(this),); exact }
fn blocking_Held_confirm<'this>(this: &'this leasehold::blocking::Held) -> (std::result::Result<std::time::Duration, leasehold::Error>,) { let exact = (<leasehold::blocking::Held>::confirm(this),); exact }
fn blocking_Held_states<'this>(this: &'this leasehold::blocking::Held) -> (leasehold::blocking::States,) { let exact = (<leasehold::blocking::Held>::states(this),); exact }
fn blocking_Held_lost<'this>(this: &'this leasehold::blocking::Held) -> (leasehold::LostReason,) { let exact = (<leasehold::blocking::Held>::lost(this),); exact }
fn blocking_Held_scope<'this, T>(this: &'this leasehold::blocking::Held, work: impl std::ops::FnOnce() -> T) -> (T,) { let exact = (<leasehold::blocking::Held>::scope::<T>(this, work),); exact }
fn blocking_Held_as_async<'this>(this: &'this leasehold::blocking::Held) -> (&'this leasehold::Held,) { let exact = (<leasehold::blocking::Held>::as_async(this),); exact }
fn blocking_Held_is_Send(value: leasehold::blocking::Held) -> impl std::marker::Send { value }
fn blocking_Held_is_Sync(value: leasehold::blocking::Held) -> impl std::marker::Sync { value }
fn blocking_Held_is_Unpin(value: leasehold::blocking::Held) -> impl std::marker::Unpin { value }
fn blocking_Held_is_Debug(value: leasehold::blocking::Held) -> impl std::fmt::Debug { value }
fn blocking_Held_is_Clone(value: leasehold::blocking::Held) -> impl std::clone::Clone { value }
fn blocking_Held_is_Holding(value: leasehold::blocking::Held) -> impl leasehold_fencing::Holding { value }
use leasehold::blocking::Latch as _;
fn blocking_Latch(value: leasehold::blocking::Latch) -> leasehold::blocking::Latch { value }
fn blocking_Latch_name<'this>(this: &'this leasehold::blocking::Latch) -> (&'this str,) { let exact = (<leasehold::blocking::Latch>::name(this),); exact }
fn blocking_Latch_opens_after(this: leasehold::blocking::Latch, life: std::time::Duration) -> (std::result::Result<leasehold::blocking::Latch, leasehold::Error>,) { let exact = (<leasehold::blocking::Latch>::opens_after(this, life),); exact }
fn blocking_Latch_close<'this>(this: &'this leasehold::blocking::Latch, count: u32) -> (std::result::Result<bool, leasehold::Error>,) { let exact = (<leasehold::blocking::Latch>::close(this, count),); exact }
fn blocking_Latch_count_down<'this>(this: &'this leasehold::blocking::Latch) -> (std::result::Result<u64, leasehold::Error>,) { let exact = (<leasehold::blocking::Latch>::count_down(this),); exact }
fn blocking_Latch_count_down_by<'this>(this: &'this leasehold::blocking::Latch, count: u32) -> (std::result::Result<u64, leasehold::Error>,) { let exact = (<leasehold::blocking::Latch>::count_down_by(this, count),); exact }
fn blocking_Latch_count<'this>(this: &'this leasehold::blocking::Latch) -> (std::result::Result<u64, leasehold::Error>,) { let exact = (<leasehold::blocking::Latch>::count(this),); exact }
fn blocking_Latch_wait<'this>(this: &'this leasehold::blocking::Latch) -> (std::result::Result<(), leasehold::Error>,) { let exact = (<leasehold::blocking::Latch>::wait(this),); exact }
fn blocking_Latch_wait_within<'this>(this: &'this leasehold::blocking::Latch, within: std::time::Duration) -> (std::result::Result<bool, leasehold::Error>,) { let exact = (<leasehold::blocking::Latch>::wait_within(this, within),); exact }
fn blocking_Latch_is_Send(value: leasehold::blocking::Latch) -> impl std::marker::Send { value }
fn blocking_Latch_is_Sync(value: leasehold::blocking::Latch) -> impl std::marker::Sync { value }
fn blocking_Latch_is_Unpin(value: leasehold::blocking::Latch) -> impl std::marker::Unpin { value }
fn blocking_Latch_is_Debug(value: leasehold::blocking::Latch) -> impl std::fmt::Debug { value }
fn blocking_Latch_is_Clone(value: leasehold::blocking::Latch) -> impl std::clone::Clone { value }
use leasehold::blocking::Leadership as _;
fn blocking_Leadership(value: leasehold::blocking::Leadership) -> leasehold::blocking::Leadership { value }
fn blocking_Leadership_term<'this>(this: &'this leasehold::blocking::Leadership) -> (u64,) { let exact = (<leasehold::blocking::Leadership>::term(this),); exact }
fn blocking_Leadership_value<'this>(this: &'this leasehold::blocking::Leadership) -> (&'this str,) { let exact = (<leasehold::blocking::Leadership>::value(this),); exact }
fn blocking_Leadership_held<'this>(this: &'this leasehold::blocking::Leadership) -> (leasehold::blocking::Held,) { let exact = (<leasehold::blocking::Leadership>::held(this),); exact }
fn blocking_Leadership_resign(this: leasehold::blocking::Leadership) -> (std::result::Result<leasehold::Outcome, leasehold::Error>,) { let exact = (<leasehold::blocking::Leadership>::resign(this),); exact }
fn blocking_Leadership_is_Send(value: leasehold::blocking::Leadership) -> impl std::marker::Send { value }
fn blocking_Leadership_is_Sync(value: leasehold::blocking::Leadership) -> impl std::marker::Sync { value }
fn blocking_Leadership_is_Unpin(value: leasehold::blocking::Leadership) -> impl std::marker::Unpin { value }
fn blocking_Leadership_is_Debug(value: leasehold::blocking::Leadership) -> impl std::fmt::Debug { value }
fn blocking_Leadership_is_Deref(value: leasehold::blocking::Leadership) -> impl std::ops::Deref<Target = leasehold::blocking::Held> { value }
use leasehold::blocking::Lock as _;
fn blocking_Lock(value: leasehold::blocking::Lock) -> leasehold::blocking::Lock { value }
fn blocking_Lock_check_slot<'this>(this: &'this leasehold::blocking::Lock, slot: &leasehold::Slot) -> (std::result::Result<leasehold::blocking::SlotState, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::check_slot(this, slot),); exact }
fn blocking_Lock_last_success<'this>(this: &'this leasehold::blocking::Lock) -> (std::result::Result<std::option::Option<leasehold::Success>, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::last_success(this),); exact }
fn blocking_Lock_once<'this, T, E>(this: &'this leasehold::blocking::Lock, slot: &leasehold::Slot, work: impl std::ops::FnOnce(leasehold::blocking::Held) -> std::result::Result<T, E>) -> (std::result::Result<leasehold::Once<T, E>, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::once::<T, E>(this, slot, work),); exact }
fn blocking_Lock_try_once<'this, T, E>(this: &'this leasehold::blocking::Lock, slot: &leasehold::Slot, work: impl std::ops::FnOnce(leasehold::blocking::Held) -> std::result::Result<T, E>) -> (std::result::Result<leasehold::Once<T, E>, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::try_once::<T, E>(this, slot, work),); exact }
fn blocking_Lock_renewed(this: leasehold::blocking::Lock, lease: std::time::Duration) -> (std::result::Result<leasehold::blocking::Lock, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::renewed(this, lease),); exact }
fn blocking_Lock_fixed(this: leasehold::blocking::Lock, lease: std::time::Duration) -> (std::result::Result<leasehold::blocking::Lock, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::fixed(this, lease),); exact }
fn blocking_Lock_max_hold(this: leasehold::blocking::Lock, limit: std::time::Duration) -> (std::result::Result<leasehold::blocking::Lock, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::max_hold(this, limit),); exact }
fn blocking_Lock_stall_after(this: leasehold::blocking::Lock, limit: std::time::Duration) -> (std::result::Result<leasehold::blocking::Lock, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::stall_after(this, limit),); exact }
fn blocking_Lock_max_waiters(this: leasehold::blocking::Lock, limit: u32) -> (std::result::Result<leasehold::blocking::Lock, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::max_waiters(this, limit),); exact }
fn blocking_Lock_label(this: leasehold::blocking::Lock, label: &str) -> (std::result::Result<leasehold::blocking::Lock, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::label(this, label),); exact }
fn blocking_Lock_on_wait(this: leasehold::blocking::Lock, callback: impl std::ops::Fn(&leasehold::Busy) + std::marker::Send + std::marker::Sync + 'static) -> (leasehold::blocking::Lock,) { let exact = (<leasehold::blocking::Lock>::on_wait(this, callback),); exact }
fn blocking_Lock_metrics_class(this: leasehold::blocking::Lock, class: &str) -> (leasehold::blocking::Lock,) { let exact = (<leasehold::blocking::Lock>::metrics_class(this, class),); exact }
fn blocking_Lock_name<'this>(this: &'this leasehold::blocking::Lock) -> (&'this str,) { let exact = (<leasehold::blocking::Lock>::name(this),); exact }
fn blocking_Lock_acquire_as<'this>(this: &'this leasehold::blocking::Lock, owner: &leasehold::Owner) -> (std::result::Result<leasehold::blocking::Guard, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::acquire_as(this, owner),); exact }
fn blocking_Lock_min_hold(this: leasehold::blocking::Lock, minimum: std::time::Duration) -> (std::result::Result<leasehold::blocking::Lock, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::min_hold(this, minimum),); exact }
fn blocking_Lock_confirm_first(this: leasehold::blocking::Lock) -> (leasehold::blocking::Lock,) { let exact = (<leasehold::blocking::Lock>::confirm_first(this),); exact }
fn blocking_Lock_anonymous(this: leasehold::blocking::Lock) -> (leasehold::blocking::Lock,) { let exact = (<leasehold::blocking::Lock>::anonymous(this),); exact }
fn blocking_Lock_try_acquire<'this>(this: &'this leasehold::blocking::Lock) -> (std::result::Result<leasehold::blocking::Attempt, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::try_acquire(this),); exact }
fn blocking_Lock_acquire<'this>(this: &'this leasehold::blocking::Lock) -> (std::result::Result<leasehold::blocking::Guard, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::acquire(this),); exact }
fn blocking_Lock_acquire_within<'this>(this: &'this leasehold::blocking::Lock, within: std::time::Duration) -> (std::result::Result<leasehold::blocking::Attempt, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::acquire_within(this, within),); exact }
fn blocking_Lock_adopt<'this>(this: &'this leasehold::blocking::Lock, hand_off: &leasehold::HandOff) -> (std::result::Result<leasehold::blocking::Guard, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::adopt(this, hand_off),); exact }
fn blocking_Lock_wait_until_free<'this>(this: &'this leasehold::blocking::Lock) -> (std::result::Result<(), leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::wait_until_free(this),); exact }
fn blocking_Lock_inspect<'this>(this: &'this leasehold::blocking::Lock) -> (std::result::Result<leasehold::Seen, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::inspect(this),); exact }
fn blocking_Lock_force_release<'this>(this: &'this leasehold::blocking::Lock, seen: &leasehold::Seen) -> (std::result::Result<leasehold::Evicted, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::force_release(this, seen),); exact }
fn blocking_Lock_run<'this, T>(this: &'this leasehold::blocking::Lock, work: impl std::ops::FnOnce(leasehold::blocking::Held) -> T) -> (std::result::Result<leasehold::Done<T>, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::run::<T>(this, work),); exact }
fn blocking_Lock_watch<'this>(this: &'this leasehold::blocking::Lock) -> (leasehold::blocking::Watch<leasehold::Seen>,) { let exact = (<leasehold::blocking::Lock>::watch(this),); exact }
fn blocking_Lock_is_Send(value: leasehold::blocking::Lock) -> impl std::marker::Send { value }
fn blocking_Lock_is_Sync(value: leasehold::blocking::Lock) -> impl std::marker::Sync { value }
fn blocking_Lock_is_Unpin(value: leasehold::blocking::Lock) -> impl std::marker::Unpin { value }
fn blocking_Lock_is_Debug(value: leasehold::blocking::Lock) -> impl std::fmt::Debug { value }
fn blocking_Lock_is_Clone(value: leasehold::blocking::Lock) -> impl std::clone::Clone { value }
use leasehold::blocking::OpenSlot as _;
fn blocking_OpenSlot(value: leasehold::blocking::OpenSlot) -> leasehold::blocking::OpenSlot { value }
fn blocking_OpenSlot_recheck<'this>(this: &'this leasehold::blocking::OpenSlot, held: &leasehold::blocking::Held) -> (std::result::Result<std::option::Option<leasehold::Success>, leasehold::Error>,) { let exact = (<leasehold::blocking::OpenSlot>::recheck(this, held),); exact }
fn blocking_OpenSlot_record_success<'this>(this: &'this leasehold::blocking::OpenSlot, held: &leasehold::blocking::Held) -> (std::result::Result<leasehold::Success, leasehold::Error>,) { let exact = (<leasehold::blocking::OpenSlot>::record_success(this, held),); exact }
fn blocking_OpenSlot_is_Send(value: leasehold::blocking::OpenSlot) -> impl std::marker::Send { value }
fn blocking_OpenSlot_is_Sync(value: leasehold::blocking::OpenSlot) -> impl std::marker::Sync { value }
fn blocking_OpenSlot_is_Unpin(value: leasehold::blocking::OpenSlot) -> impl std::marker::Unpin { value }
fn blocking_OpenSlot_is_Debug(value: leasehold::blocking::OpenSlot) -> impl std::fmt::Debug { value }
fn blocking_OpenSlot_is_Clone(value: leasehold::blocking::OpenSlot) -> impl std::clone::Clone { value }
use leasehold::blocking::QuorumClient as _;
fn blocking_QuorumClient(value: leasehold::blocking::QuorumClient) -> leasehold::blocking::QuorumClient { value }
fn blocking_QuorumClient_connect<U>(urls: impl std::iter::IntoIterator<Item = U>) -> (std::result::Result<leasehold::blocking::QuorumClient, leasehold::Error>,) where U: std::convert::AsRef<str> { let exact = (<leasehold::blocking::QuorumClient>::connect::<U>(urls),); exact }
fn blocking_QuorumClient_builder<U>(urls: impl std::iter::IntoIterator<Item = U>) -> (leasehold::ClientBuilder<leasehold::blocking::QuorumClient>,) where U: std::convert::AsRef<str> { let exact = (<leasehold::blocking::QuorumClient>::builder::<U>(urls),); exact }
fn blocking_QuorumClient_lock<'this>(this: &'this leasehold::blocking::QuorumClient, name: &str) -> (std::result::Result<leasehold::blocking::Lock, leasehold::Error>,) { let exact = (<leasehold::blocking::QuorumClient>::lock(this, name),); exact }
fn blocking_QuorumClient_addresses<'this>(this: &'this leasehold::blocking::QuorumClient) -> (&'this str,) { let exact = (<leasehold::blocking::QuorumClient>::addresses(this),); exact }
fn blocking_QuorumClient_health<'this>(this: &'this leasehold::blocking::QuorumClient) -> (leasehold::Health,) { let exact = (<leasehold::blocking::QuorumClient>::health(this),); exact }
fn blocking_QuorumClient_close_within<'this>(this: &'this leasehold::blocking::QuorumClient, within: std::time::Duration) -> ((),) { let exact = (<leasehold::blocking::QuorumClient>::close_within(this, within),); exact }
fn blocking_QuorumClient_is_Send(value: leasehold::blocking::QuorumClient) -> impl std::marker::Send { value }
fn blocking_QuorumClient_is_Sync(value: leasehold::blocking::QuorumClient) -> impl std::marker::Sync { value }
fn blocking_QuorumClient_is_Unpin(value: leasehold::blocking::QuorumClient) -> impl std::marker::Unpin { value }
fn blocking_QuorumClient_is_Debug(value: leasehold::blocking::QuorumClient) -> impl std::fmt::Debug { value }
fn blocking_QuorumClient_is_Clone(value: leasehold::blocking::QuorumClient) -> impl std::clone::Clone { value }
use leasehold::blocking::RwLock as _;
fn blocking_RwLock(value: leasehold::blocking::RwLock) -> leasehold::blocking::RwLock { value }
fn blocking_RwLock_renewed(this: leasehold::blocking::RwLock, lease: std::time::Duration) -> (std::result::Result<leasehold::blocking::RwLock, leasehold::Error>,) { let exact = (<leasehold::blocking::RwLock>::renewed(this, lease),); exact }
fn blocking_RwLock_fixed(this: leasehold::blocking::RwLock, lease: std::time::Duration) -> (std::result::Result<leasehold::blocking::RwLock, leasehold::Error>,) { let exact = (<leasehold::blocking::RwLock>::fixed(this, lease),); exact }
fn blocking_RwLock_max_hold(this: leasehold::blocking::RwLock, limit: std::time::Duration) -> (std::result::Result<leasehold::blocking::RwLock, leasehold::Error>,) { let exact = (<leasehold::blocking::RwLock>::max_hold(this, limit),); exact }
fn blocking_RwLock_stall_after(this: leasehold::blocking::RwLock, limit: std::time::Duration) -> (std::result::Result<leasehold::blocking::RwLock, leasehold::Error>,) { let exact = (<leasehold::blocking::RwLock>::stall_after(this, limit),); exact }
fn blocking_RwLock_max_waiters(this: leasehold::blocking::RwLock, limit: u32) -> (std::result::Result<leasehold::blocking::RwLock, leasehold::Error>,) { let exact = (<leasehold::blocking::RwLock>::max_waiters(this, limit),); exact }
fn blocking_RwLock_label(this: leasehold::blocking::RwLock, label: &str) -> (std::result::Result<leasehold::blocking::RwLock, leasehold::Error>,) { let exact = (<leasehold::blocking::RwLock>::label(this, label),); exact }
fn blocking_RwLock_on_wait(this: leasehold::blocking::RwLock, callback: impl std::ops::Fn(&leasehold::Busy) + std::marker::Send + std::marker::Sync + 'static) -> (leasehold::blocking::RwLock,) { let exact = (<leasehold::blocking::RwLock>::on_wait(this, callback),); exact }
fn blocking_RwLock_metrics_class(this: leasehold::blocking::RwLock, class: &str) -> (leasehold::blocking::RwLock,) { let exact = (<leasehold::blocking::RwLock>::metrics_class(this, class),); exact }
fn blocking_RwLock_name<'this>(this: &'this leasehold::blocking::RwLock) -> (&'this str,) { let exact = (<leasehold::blocking::RwLock>::name(this),); exact }
fn blocking_RwLock_acquire_as<'this>(this: &'this leasehold::blocking::RwLock, owner: &leasehold::Owner) -> (std::result::Result<leasehold::blocking::Guard, leasehold::Error>,) { let exact = (<leasehold::blocking::RwLock>::acquire_as(this, owner),); exact }
fn blocking_RwLock_read<'this>(this: &'this leasehold::blocking::RwLock) -> (std::result::Result<leasehold::blocking::Guard, leasehold::Error>,) { let exact = (<leasehold::blocking::RwLock>::read(this),); exact }
fn blocking_RwLock_try_read<'this>(this: &'this leasehold::blocking::RwLock) -> (std::result::Result<leasehold::blocking::Attempt, leasehold::Error>,) { let exact = (<leasehold::blocking::RwLock>::try_read(this),); exact }
fn blocking_RwLock_read_within<'this>(this: &'this leasehold::blocking::RwLock, within: std::time::Duration) -> (std::result::Result<leasehold::blocking::Attempt, leasehold::Error>,) { let exact = (<leasehold::blocking::RwLock>::read_within(this, within),); exact }
fn blocking_RwLock_write<'this>(this: &'this leasehold::blocking::RwLock) -> (std::result::Result<leasehold::blocking::Guard, leasehold::Error>,) { let exact = (<leasehold::blocking::RwLock>::write(this),); exact }
fn blocking_RwLock_try_write<'this>(this: &'this leasehold::blocking::RwLock) -> (std::result::Result<leasehold::blocking::Attempt, leasehold::Error>,) { let exact = (<leasehold::blocking::RwLock>::try_write(this),); exact }
fn blocking_RwLock_write_within<'this>(this: &'this leasehold::blocking::RwLock, within: std::time::Duration) -> (std::result::Result<leasehold::blocking::Attempt, leasehold::Error>,) { let exact = (<leasehold::blocking::RwLock>::write_within(this, within),); exact }
fn blocking_RwLock_inspect<'this>(this: &'this leasehold::blocking::RwLock) -> (std::result::Result<leasehold::SeenShares, leasehold::Error>,) { let exact = (<leasehold::blocking::RwLock>::inspect(this),); exact }
fn blocking_RwLock_force_release<'this>(this: &'this leasehold::blocking::RwLock, seen: &leasehold::SeenHold) -> (std::result::Result<leasehold::Evicted, leasehold::Error>,) { let exact = (<leasehold::blocking::RwLock>::force_release(this, seen),); exact }
fn blocking_RwLock_run_reading<'this, T>(this: &'this leasehold::blocking::RwLock, work: impl std::ops::FnOnce(leasehold::blocking::Held) -> T) -> (std::result::Result<leasehold::Done<T>, leasehold::Error>,) { let exact = (<leasehold::blocking::RwLock>::run_reading::<T>(this, work),); exact }
fn blocking_RwLock_run_writing<'this, T>(this: &'this leasehold::blocking::RwLock, work: impl std::ops::FnOnce(leasehold::blocking::Held) -> T) -> (std::result::Result<leasehold::Done<T>, leasehold::Error>,) { let exact = (<leasehold::blocking::RwLock>::run_writing::<T>(this, work),); exact }
fn blocking_RwLock_is_Send(value: leasehold::blocking::RwLock) -> impl std::marker::Send { value }
fn blocking_RwLock_is_Sync(value: leasehold::blocking::RwLock) -> impl std::marker::Sync { value }
fn blocking_RwLock_is_Unpin(value: leasehold::blocking::RwLock) -> impl std::marker::Unpin { value }
fn blocking_RwLock_is_Debug(value: leasehold::blocking::RwLock) -> impl std::fmt::Debug { value }
fn blocking_RwLock_is_Clone(value: leasehold::blocking::RwLock) -> impl std::clone::Clone { value }
use leasehold::blocking::Semaphore as _;
fn blocking_Semaphore(value: leasehold::blocking::Semaphore) -> leasehold::blocking::Semaphore { value }
fn blocking_Semaphore_renewed(this: leasehold::blocking::Semaphore, lease: std::time::Duration) -> (std::result::Result<leasehold::blocking::Semaphore, leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::renewed(this, lease),); exact }
fn blocking_Semaphore_fixed(this: leasehold::blocking::Semaphore, lease: std::time::Duration) -> (std::result::Result<leasehold::blocking::Semaphore, leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::fixed(this, lease),); exact }
fn blocking_Semaphore_max_hold(this: leasehold::blocking::Semaphore, limit: std::time::Duration) -> (std::result::Result<leasehold::blocking::Semaphore, leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::max_hold(this, limit),); exact }
fn blocking_Semaphore_stall_after(this: leasehold::blocking::Semaphore, limit: std::time::Duration) -> (std::result::Result<leasehold::blocking::Semaphore, leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::stall_after(this, limit),); exact }
fn blocking_Semaphore_max_waiters(this: leasehold::blocking::Semaphore, limit: u32) -> (std::result::Result<leasehold::blocking::Semaphore, leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::max_waiters(this, limit),); exact }
fn blocking_Semaphore_label(this: leasehold::blocking::Semaphore, label: &str) -> (std::result::Result<leasehold::blocking::Semaphore, leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::label(this, label),); exact }
fn blocking_Semaphore_on_wait(this: leasehold::blocking::Semaphore, callback: impl std::ops::Fn(&leasehold::Busy) + std::marker::Send + std::marker::Sync + 'static) -> (leasehold::blocking::Semaphore,) { let exact = (<leasehold::blocking::Semaphore>::on_wait(this, callback),); exact }
fn blocking_Semaphore_metrics_class(this: leasehold::blocking::Semaphore, class: &str) -> (leasehold::blocking::Semaphore,) { let exact = (<leasehold::blocking::Semaphore>::metrics_class(this, class),); exact }
fn blocking_Semaphore_name<'this>(this: &'this leasehold::blocking::Semaphore) -> (&'this str,) { let exact = (<leasehold::blocking::Semaphore>::name(this),); exact }
fn blocking_Semaphore_acquire_as<'this>(this: &'this leasehold::blocking::Semaphore, owner: &leasehold::Owner) -> (std::result::Result<leasehold::blocking::Guard, leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::acquire_as(this, owner),); exact }
fn blocking_Semaphore_size<'this>(this: &'this leasehold::blocking::Semaphore) -> (u32,) { let exact = (<leasehold::blocking::Semaphore>::size(this),); exact }
fn blocking_Semaphore_acquire<'this>(this: &'this leasehold::blocking::Semaphore) -> (std::result::Result<leasehold::blocking::Guard, leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::acquire(this),); exact }
fn blocking_Semaphore_acquire_many<'this>(this: &'this leasehold::blocking::Semaphore, count: u32) -> (std::result::Result<leasehold::blocking::Guard, leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::acquire_many(this, count),); exact }
fn blocking_Semaphore_try_acquire<'this>(this: &'this leasehold::blocking::Semaphore) -> (std::result::Result<leasehold::blocking::Attempt, leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::try_acquire(this),); exact }
fn blocking_Semaphore_try_acquire_many<'this>(this: &'this leasehold::blocking::Semaphore, count: u32) -> (std::result::Result<leasehold::blocking::Attempt, leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::try_acquire_many(this, count),); exact }
fn blocking_Semaphore_acquire_within<'this>(this: &'this leasehold::blocking::Semaphore, within: std::time::Duration) -> (std::result::Result<leasehold::blocking::Attempt, leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::acquire_within(this, within),); exact }
fn blocking_Semaphore_acquire_many_within<'this>(this: &'this leasehold::blocking::Semaphore, count: u32, within: std::time::Duration) -> (std::result::Result<leasehold::blocking::Attempt, leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::acquire_many_within(this, count, within),); exact }
fn blocking_Semaphore_resize<'this>(this: &'this leasehold::blocking::Semaphore, size: u32) -> (std::result::Result<(), leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::resize(this, size),); exact }
fn blocking_Semaphore_unset_size<'this>(this: &'this leasehold::blocking::Semaphore) -> (std::result::Result<(), leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::unset_size(this),); exact }
fn blocking_Semaphore_available<'this>(this: &'this leasehold::blocking::Semaphore) -> (std::result::Result<u64, leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::available(this),); exact }
fn blocking_Semaphore_inspect<'this>(this: &'this leasehold::blocking::Semaphore) -> (std::result::Result<leasehold::SeenShares, leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::inspect(this),); exact }
fn blocking_Semaphore_force_release<'this>(this: &'this leasehold::blocking::Semaphore, seen: &leasehold::SeenHold) -> (std::result::Result<leasehold::Evicted, leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::force_release(this, seen),); exact }
fn blocking_Semaphore_run<'this, T>(this: &'this leasehold::blocking::Semaphore, work: impl std::ops::FnOnce(leasehold::blocking::Held) -> T) -> (std::result::Result<leasehold::Done<T>, leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::run::<T>(this, work),); exact }
fn blocking_Semaphore_run_many<'this, T>(this: &'this leasehold::blocking::Semaphore, count: u32, work: impl std::ops::FnOnce(leasehold::blocking::Held) -> T) -> (std::result::Result<leasehold::Done<T>, leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::run_many::<T>(this, count, work),); exact }
fn blocking_Semaphore_is_Send(value: leasehold::blocking::Semaphore) -> impl std::marker::Send { value }
fn blocking_Semaphore_is_Sync(value: leasehold::blocking::Semaphore) -> impl std::marker::Sync { value }
fn blocking_Semaphore_is_Unpin(value: leasehold::blocking::Semaphore) -> impl std::marker::Unpin { value }
fn blocking_Semaphore_is_Debug(value: leasehold::blocking::Semaphore) -> impl std::fmt::Debug { value }
fn blocking_Semaphore_is_Clone(value: leasehold::blocking::Semaphore) -> impl std::clone::Clone { value }
use leasehold::blocking::SlotState as _;
fn blocking_SlotState(value: leasehold::blocking::SlotState) -> leasehold::blocking::SlotState { value }
fn blocking_SlotState_2(value: leasehold::blocking::SlotState) -> (leasehold::blocking::OpenSlot,) { let leasehold::blocking::SlotState::Open { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn blocking_SlotState_3(field0: leasehold::blocking::OpenSlot) -> leasehold::blocking::SlotState { leasehold::blocking::SlotState::Open(field0) }
fn blocking_SlotState_4(value: leasehold::blocking::SlotState) -> (leasehold::Success,) { let leasehold::blocking::SlotState::Closed { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn blocking_SlotState_5(field0: leasehold::Success) -> leasehold::blocking::SlotState { leasehold::blocking::SlotState::Closed(field0) }
fn blocking_SlotState_6(value: leasehold::blocking::SlotState) { match value { leasehold::blocking::SlotState::Open { .. } => {} leasehold::blocking::SlotState::Closed { .. } => {} } }
fn blocking_SlotState_is_Send(value: leasehold::blocking::SlotState) -> impl std::marker::Send { value }
fn blocking_SlotState_is_Sync(value: leasehold::blocking::SlotState) -> impl std::marker::Sync { value }
fn blocking_SlotState_is_Unpin(value: leasehold::blocking::SlotState) -> impl std::marker::Unpin { value }
fn blocking_SlotState_is_Debug(value: leasehold::blocking::SlotState) -> impl std::fmt::Debug { value }
fn blocking_SlotState_is_Clone(value: leasehold::blocking::SlotState) -> impl std::clone::Clone { value }
use leasehold::blocking::States as _;
fn blocking_States(value: leasehold::blocking::States) -> leasehold::blocking::States { value }
fn blocking_States_get<'this>(this: &'this leasehold::blocking::States) -> (leasehold::HoldState,) { let exact = (<leasehold::blocking::States>::get(this),); exact }
fn blocking_States_has_changed<'this>(this: &'this leasehold::blocking::States) -> (bool,) { let exact = (<leasehold::blocking::States>::has_changed(this),); exact }
fn blocking_States_changed<'this>(this: &'this mut leasehold::blocking::States) -> (std::option::Option<leasehold::HoldState>,) { let exact = (<leasehold::blocking::States>::changed(this),); exact }
fn blocking_States_is_Send(value: leasehold::blocking::States) -> impl std::marker::Send { value }
fn blocking_States_is_Sync(value: leasehold::blocking::States) -> impl std::marker::Sync { value }
fn blocking_States_is_Unpin(value: leasehold::blocking::States) -> impl std::marker::Unpin { value }
fn blocking_States_is_Debug(value: leasehold::blocking::States) -> impl std::fmt::Debug { value }
fn blocking_States_is_Clone(value: leasehold::blocking::States) -> impl std::clone::Clone { value }
use leasehold::blocking::Watch as _;
fn blocking_Watch<T>(value: leasehold::blocking::Watch<T>) -> leasehold::blocking::Watch<T> { value }
fn blocking_Watch_next_within<'this, T>(this: &'this mut leasehold::blocking::Watch<T>, within: std::time::Duration) -> (std::option::Option<std::result::Result<T, leasehold::Error>>,) where T: std::marker::Send { let exact = (<leasehold::blocking::Watch<T>>::next_within(this, within),); exact }
fn blocking_Watch_is_Send<T>(value: leasehold::blocking::Watch<T>) -> impl std::marker::Send { value }
fn blocking_Watch_is_Sync<T>(value: leasehold::blocking::Watch<T>) -> impl std::marker::Sync { value }
fn blocking_Watch_is_Unpin<T>(value: leasehold::blocking::Watch<T>) -> impl std::marker::Unpin { value }
fn blocking_Watch_is_Debug<T>(value: leasehold::blocking::Watch<T>) -> impl std::fmt::Debug where T: std::fmt::Debug { value }
fn blocking_Watch_is_Iterator<T>(value: leasehold::blocking::Watch<T>) -> impl std::iter::Iterator<Item = std::result::Result<T, leasehold::Error>> where T: std::marker::Send { value }
use leasehold::guide as _;
use leasehold::memory as _;
use leasehold::memory::Store as _;
fn memory_Store(value: leasehold::memory::Store) -> leasehold::memory::Store { value }
fn memory_Store_blocking_builder<'this>(this: &'this leasehold::memory::Store) -> (leasehold::ClientBuilder<leasehold::blocking::Client>,) { let exact = (<leasehold::memory::Store>::blocking_builder(this),); exact }
fn memory_Store_new() -> (leasehold::memory::Store,) { let exact = (<leasehold::memory::Store>::new(),); exact }
fn memory_Store_client<'this>(this: &'this leasehold::memory::Store) -> (leasehold::Client,) { let exact = (<leasehold::memory::Store>::client(this),); exact }
fn memory_Store_builder<'this>(this: &'this leasehold::memory::Store) -> (leasehold::ClientBuilder,) { let exact = (<leasehold::memory::Store>::builder(this),); exact }
fn memory_Store_expire<'this>(this: &'this leasehold::memory::Store, name: &str) -> (bool,) { let exact = (<leasehold::memory::Store>::expire(this, name),); exact }
fn memory_Store_steal<'this>(this: &'this leasehold::memory::Store, name: &str, lease: std::time::Duration) -> (std::option::Option<leasehold_fencing::Token>,) { let exact = (<leasehold::memory::Store>::steal(this, name, lease),); exact }
fn memory_Store_delete<'this>(this: &'this leasehold::memory::Store, name: &str) -> (bool,) { let exact = (<leasehold::memory::Store>::delete(this, name),); exact }
fn memory_Store_clear<'this>(this: &'this leasehold::memory::Store) -> ((),) { let exact = (<leasehold::memory::Store>::clear(this),); exact }
fn memory_Store_disconnect<'this>(this: &'this leasehold::memory::Store, client: &leasehold::Client) -> (bool,) { let exact = (<leasehold::memory::Store>::disconnect(this, client),); exact }
fn memory_Store_reconnect<'this>(this: &'this leasehold::memory::Store, client: &leasehold::Client) -> (bool,) { let exact = (<leasehold::memory::Store>::reconnect(this, client),); exact }
fn memory_Store_disconnect_all<'this>(this: &'this leasehold::memory::Store) -> ((),) { let exact = (<leasehold::memory::Store>::disconnect_all(this),); exact }
fn memory_Store_reconnect_all<'this>(this: &'this leasehold::memory::Store) -> ((),) { let exact = (<leasehold::memory::Store>::reconnect_all(this),); exact }
fn memory_Store_holds<'this>(this: &'this leasehold::memory::Store, name: &str) -> (std::vec::Vec<leasehold::SeenHold>,) { let exact = (<leasehold::memory::Store>::holds(this, name),); exact }
fn memory_Store_waiters<'this>(this: &'this leasehold::memory::Store, name: &str) -> (usize,) { let exact = (<leasehold::memory::Store>::waiters(this, name),); exact }
fn memory_Store_requests<'this>(this: &'this leasehold::memory::Store) -> (u64,) { let exact = (<leasehold::memory::Store>::requests(this),); exact }
fn memory_Store_names<'this>(this: &'this leasehold::memory::Store) -> (std::vec::Vec<std::string::String>,) { let exact = (<leasehold::memory::Store>::names(this),); exact }
fn memory_Store_is_Send(value: leasehold::memory::Store) -> impl std::marker::Send { value }
fn memory_Store_is_Sync(value: leasehold::memory::Store) -> impl std::marker::Sync { value }
fn memory_Store_is_Unpin(value: leasehold::memory::Store) -> impl std::marker::Unpin { value }
fn memory_Store_is_Clone(value: leasehold::memory::Store) -> impl std::clone::Clone { value }
fn memory_Store_is_Default(value: leasehold::memory::Store) -> impl std::default::Default { value }
fn memory_Store_is_Debug(value: leasehold::memory::Store) -> impl std::fmt::Debug { value }
}
pub mod v0_3_0 {
pub const FEATURES: &[&str] = &["leasehold-fencing/default", "leasehold-fencing/http", "leasehold-fencing/issue", "leasehold-fencing/mysql", "leasehold-fencing/object-store", "leasehold-fencing/postgres", "leasehold-fencing/redis", "leasehold-fencing/serde", "leasehold-fencing/sqlite", "leasehold-fencing/tracing", "leasehold/blocking", "leasehold/default", "leasehold/memory", "leasehold/metrics", "leasehold/schedule", "leasehold/serde", "leasehold/tls", "leasehold/unix-sockets"];
fn fencing_RowUpdate_is_Debug<DB, K>(value: leasehold_fencing::RowUpdate<DB, K>) -> impl std::fmt::Debug where DB: leasehold_fencing::Dialect { value }
use leasehold_fencing::bytes as _;
use leasehold_fencing::fred as _;
use leasehold_fencing::lua::CALL as _;
const _: (&str,) = { let exact = (leasehold_fencing::lua::CALL,); exact };
use leasehold_fencing::lua::CLAIM as _;
const _: (&str,) = { let exact = (leasehold_fencing::lua::CLAIM,); exact };
use leasehold_fencing::object_store as _;
use leasehold_fencing::sqlx as _;
fn AllAttempt_into_result(this: leasehold::AllAttempt) -> (std::result::Result<leasehold::AllGuard, leasehold::Busy>,) { let exact = (<leasehold::AllAttempt>::into_result(this),); exact }
fn AllGuard_run<F, W>(this: leasehold::AllGuard, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> where F: std::ops::FnOnce(leasehold::AllHeld) -> W, W: std::future::Future { <leasehold::AllGuard>::run::<F, W>(this, work) }
fn AllGuard_run_is_Send<F, W>(this: leasehold::AllGuard, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> + Send where F: std::ops::FnOnce(leasehold::AllHeld) -> W, W: std::future::Future, F: Send, W: Send, W::Output: Send { <leasehold::AllGuard>::run::<F, W>(this, work) }
fn AllHeld_stop_requested<'this>(this: &'this leasehold::AllHeld) -> impl std::future::Future<Output = std::string::String> + Send { <leasehold::AllHeld>::stop_requested(this) }
fn AllHeld_is_stop_requested<'this>(this: &'this leasehold::AllHeld) -> (bool,) { let exact = (<leasehold::AllHeld>::is_stop_requested(this),); exact }
fn AllLocks_anonymous(this: leasehold::AllLocks) -> (leasehold::AllLocks,) { let exact = (<leasehold::AllLocks>::anonymous(this),); exact }
fn AllLocks_min_hold(this: leasehold::AllLocks, minimum: std::time::Duration) -> (std::result::Result<leasehold::AllLocks, leasehold::Error>,) { let exact = (<leasehold::AllLocks>::min_hold(this, minimum),); exact }
fn AllLocks_try_run<'this, F, W>(this: &'this leasehold::AllLocks, work: F) -> impl std::future::Future<Output = std::result::Result<std::result::Result<leasehold::Done<W::Output>, leasehold::Busy>, leasehold::Error>> where F: std::ops::FnOnce(leasehold::AllHeld) -> W, W: std::future::Future { <leasehold::AllLocks>::try_run::<F, W>(this, work) }
fn AllLocks_try_run_is_Send<'this, F, W>(this: &'this leasehold::AllLocks, work: F) -> impl std::future::Future<Output = std::result::Result<std::result::Result<leasehold::Done<W::Output>, leasehold::Busy>, leasehold::Error>> + Send where F: std::ops::FnOnce(leasehold::AllHeld) -> W, W: std::future::Future, F: Send, W: Send, W::Output: Send { <leasehold::AllLocks>::try_run::<F, W>(this, work) }
fn AllLocks_run_within<'this, F, W>(this: &'this leasehold::AllLocks, within: std::time::Duration, work: F) -> impl std::future::Future<Output = std::result::Result<std::result::Result<leasehold::Done<W::Output>, leasehold::Busy>, leasehold::Error>> where F: std::ops::FnOnce(leasehold::AllHeld) -> W, W: std::future::Future { <leasehold::AllLocks>::run_within::<F, W>(this, within, work) }
fn AllLocks_run_within_is_Send<'this, F, W>(this: &'this leasehold::AllLocks, within: std::time::Duration, work: F) -> impl std::future::Future<Output = std::result::Result<std::result::Result<leasehold::Done<W::Output>, leasehold::Busy>, leasehold::Error>> + Send where F: std::ops::FnOnce(leasehold::AllHeld) -> W, W: std::future::Future, F: Send, W: Send, W::Output: Send { <leasehold::AllLocks>::run_within::<F, W>(this, within, work) }
fn AllLocks_is_HoldOptions(value: leasehold::AllLocks) -> impl leasehold::HoldOptions { value }
use leasehold::AnyClient as _;
fn AnyClient(value: leasehold::AnyClient) -> leasehold::AnyClient { value }
fn AnyClient_lock<'this>(this: &'this leasehold::AnyClient, name: &str) -> (std::result::Result<leasehold::Lock, leasehold::Error>,) { let exact = (<leasehold::AnyClient>::lock(this, name),); exact }
fn AnyClient_inspect<'this>(this: &'this leasehold::AnyClient, name: &str) -> impl std::future::Future<Output = std::result::Result<leasehold::Inspection, leasehold::Error>> + Send { <leasehold::AnyClient>::inspect(this, name) }
fn AnyClient_list<'this>(this: &'this leasehold::AnyClient, pattern: std::option::Option<&str>) -> (leasehold::Listing<leasehold::Inspection>,) { let exact = (<leasehold::AnyClient>::list(this, pattern),); exact }
fn AnyClient_address<'this>(this: &'this leasehold::AnyClient) -> (&'this str,) { let exact = (<leasehold::AnyClient>::address(this),); exact }
fn AnyClient_health<'this>(this: &'this leasehold::AnyClient) -> impl std::future::Future<Output = leasehold::Health> + Send { <leasehold::AnyClient>::health(this) }
fn AnyClient_close_within<'this>(this: &'this leasehold::AnyClient, within: std::time::Duration) -> impl std::future::Future<Output = ()> + Send { <leasehold::AnyClient>::close_within(this, within) }
fn AnyClient_is_Send(value: leasehold::AnyClient) -> impl std::marker::Send { value }
fn AnyClient_is_Sync(value: leasehold::AnyClient) -> impl std::marker::Sync { value }
fn AnyClient_is_Unpin(value: leasehold::AnyClient) -> impl std::marker::Unpin { value }
fn AnyClient_is_From(value: leasehold::blocking::AnyClient) -> impl std::convert::From<leasehold::AnyClient> { value }
fn AnyClient_is_Debug(value: leasehold::AnyClient) -> impl std::fmt::Debug { value }
fn AnyClient_is_Clone(value: leasehold::AnyClient) -> impl std::clone::Clone { value }
fn AnyClient_is_From_2(value: leasehold::AnyClient) -> impl std::convert::From<leasehold::Client> { value }
fn AnyClient_is_From_3(value: leasehold::AnyClient) -> impl std::convert::From<leasehold::QuorumClient> { value }
fn Attempt_into_result(this: leasehold::Attempt) -> (std::result::Result<leasehold::Guard, leasehold::Busy>,) { let exact = (<leasehold::Attempt>::into_result(this),); exact }
fn Barrier_wait_timeout<'this>(this: &'this leasehold::Barrier, within: std::time::Duration) -> impl std::future::Future<Output = std::result::Result<std::result::Result<(), leasehold::Refused>, leasehold::Error>> + Send { <leasehold::Barrier>::wait_timeout(this, within) }
fn Busy_is_Error(value: leasehold::Busy) -> impl std::error::Error { value }
use leasehold::CancellationToken as _;
fn CancellationToken(value: leasehold::CancellationToken) -> tokio_util::sync::CancellationToken { value }
fn Client_numbered_permits<'this>(this: &'this leasehold::Client, name: &str, size: u32) -> (std::result::Result<leasehold::NumberedPermits, leasehold::Error>,) { let exact = (<leasehold::Client>::numbered_permits(this, name, size),); exact }
fn Client_inspect<'this>(this: &'this leasehold::Client, name: &str) -> impl std::future::Future<Output = std::result::Result<leasehold::Inspection, leasehold::Error>> + Send { <leasehold::Client>::inspect(this, name) }
fn Client_list<'this>(this: &'this leasehold::Client, pattern: std::option::Option<&str>) -> (leasehold::Listing<leasehold::Inspection>,) { let exact = (<leasehold::Client>::list(this, pattern),); exact }
fn Client_list_jobs<'this>(this: &'this leasehold::Client, pattern: std::option::Option<&str>) -> (leasehold::Listing<(std::string::String, leasehold::JobStatus)>,) { let exact = (<leasehold::Client>::list_jobs(this, pattern),); exact }
fn Client_scan<'this>(this: &'this leasehold::Client, pattern: std::option::Option<&str>) -> (leasehold::Scan,) { let exact = (<leasehold::Client>::scan(this, pattern),); exact }
fn Client_is_From(value: leasehold::blocking::Client) -> impl std::convert::From<leasehold::Client> { value }
fn ClientBuilder_is_Clone<C>(value: leasehold::ClientBuilder<C>) -> impl std::clone::Clone where C: std::clone::Clone { value }
fn ClientHolder_is_Serialize(value: leasehold::ClientHolder) -> impl serde::Serialize { value }
use leasehold::Contents as _;
fn Contents(value: leasehold::Contents) -> leasehold::Contents { value }
fn Contents_2(value: leasehold::Contents) -> (leasehold::Seen,) { let leasehold::Contents::Lock { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Contents_3(field0: leasehold::Seen) -> leasehold::Contents { leasehold::Contents::Lock(field0) }
fn Contents_4(value: leasehold::Contents) -> (leasehold::SeenShares,) { let leasehold::Contents::RwLock { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Contents_5(field0: leasehold::SeenShares) -> leasehold::Contents { leasehold::Contents::RwLock(field0) }
fn Contents_6(value: leasehold::Contents) -> (leasehold::SeenShares,) { let leasehold::Contents::Semaphore { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Contents_7(field0: leasehold::SeenShares) -> leasehold::Contents { leasehold::Contents::Semaphore(field0) }
fn Contents_8(value: leasehold::Contents) -> (leasehold::SeenShares,) { let leasehold::Contents::NumberedPermits { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Contents_9(field0: leasehold::SeenShares) -> leasehold::Contents { leasehold::Contents::NumberedPermits(field0) }
fn Contents_10(value: leasehold::Contents) -> (u64,) { let leasehold::Contents::Latch { count: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Contents_11(count: u64) -> leasehold::Contents { leasehold::Contents::Latch { count } }
fn Contents_12(value: leasehold::Contents) -> (leasehold::SeenRedisson,) { let leasehold::Contents::Redisson { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Contents_13(field0: leasehold::SeenRedisson) -> leasehold::Contents { leasehold::Contents::Redisson(field0) }
fn Contents_is_Send(value: leasehold::Contents) -> impl std::marker::Send { value }
fn Contents_is_Sync(value: leasehold::Contents) -> impl std::marker::Sync { value }
fn Contents_is_Unpin(value: leasehold::Contents) -> impl std::marker::Unpin { value }
fn Contents_is_UnwindSafe(value: leasehold::Contents) -> impl std::panic::UnwindSafe { value }
fn Contents_is_RefUnwindSafe(value: leasehold::Contents) -> impl std::panic::RefUnwindSafe { value }
fn Contents_is_Debug(value: leasehold::Contents) -> impl std::fmt::Debug { value }
fn Contents_is_Clone(value: leasehold::Contents) -> impl std::clone::Clone { value }
fn Done_into_output<T>(this: leasehold::Done<T>) -> (std::result::Result<T, leasehold::Error>,) { let exact = (<leasehold::Done<T>>::into_output(this),); exact }
fn Done_into_result<T, E>(this: leasehold::Done<std::result::Result<T, E>>) -> (std::result::Result<T, E>,) where E: std::convert::From<leasehold::Error> { let exact = (<leasehold::Done<std::result::Result<T, E>>>::into_result(this),); exact }
fn Election_fixed(this: leasehold::Election, lease: std::time::Duration) -> (std::result::Result<leasehold::Election, leasehold::Error>,) { let exact = (<leasehold::Election>::fixed(this, lease),); exact }
fn Election_max_hold(this: leasehold::Election, limit: std::time::Duration) -> (std::result::Result<leasehold::Election, leasehold::Error>,) { let exact = (<leasehold::Election>::max_hold(this, limit),); exact }
fn Election_max_waiters(this: leasehold::Election, limit: u32) -> (std::result::Result<leasehold::Election, leasehold::Error>,) { let exact = (<leasehold::Election>::max_waiters(this, limit),); exact }
fn Election_anonymous(this: leasehold::Election) -> (leasehold::Election,) { let exact = (<leasehold::Election>::anonymous(this),); exact }
fn Election_on_wait(this: leasehold::Election, callback: impl std::ops::Fn(&leasehold::Busy) + std::marker::Send + std::marker::Sync + 'static) -> (leasehold::Election,) { let exact = (<leasehold::Election>::on_wait(this, callback),); exact }
fn Election_metrics_class(this: leasehold::Election, class: &str) -> (leasehold::Election,) { let exact = (<leasehold::Election>::metrics_class(this, class),); exact }
fn Election_min_hold(this: leasehold::Election, minimum: std::time::Duration) -> (std::result::Result<leasehold::Election, leasehold::Error>,) { let exact = (<leasehold::Election>::min_hold(this, minimum),); exact }
fn Election_confirm_first(this: leasehold::Election) -> (leasehold::Election,) { let exact = (<leasehold::Election>::confirm_first(this),); exact }
fn Election_try_campaign<'this>(this: &'this leasehold::Election, value: &str) -> impl std::future::Future<Output = std::result::Result<std::result::Result<leasehold::Leadership, leasehold::Busy>, leasehold::Error>> + Send { <leasehold::Election>::try_campaign(this, value) }
fn Election_campaign_within<'this>(this: &'this leasehold::Election, value: &str, within: std::time::Duration) -> impl std::future::Future<Output = std::result::Result<std::result::Result<leasehold::Leadership, leasehold::Busy>, leasehold::Error>> + Send { <leasehold::Election>::campaign_within(this, value, within) }
fn Election_run_mut<'this, T>(this: &'this leasehold::Election, value: &str, work: impl std::ops::AsyncFnMut(leasehold::Held) -> T) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<T>, leasehold::Error>> { <leasehold::Election>::run_mut::<T>(this, value, work) }
fn Election_request_stop<'this>(this: &'this leasehold::Election, leader: &leasehold::Leader, reason: &str) -> impl std::future::Future<Output = std::result::Result<leasehold::StopOutcome, leasehold::Error>> + Send { <leasehold::Election>::request_stop(this, leader, reason) }
fn Election_is_HoldOptions(value: leasehold::Election) -> impl leasehold::HoldOptions { value }
fn Error_new(kind: leasehold::ErrorKind, message: impl std::convert::Into<std::string::String>) -> (leasehold::Error,) { let exact = (<leasehold::Error>::new(kind, message),); exact }
fn Error_other_kind<'this>(this: &'this leasehold::Error) -> (std::option::Option<leasehold::Kind>,) { let exact = (<leasehold::Error>::other_kind(this),); exact }
fn Error_is_temporary<'this>(this: &'this leasehold::Error) -> (bool,) { let exact = (<leasehold::Error>::is_temporary(this),); exact }
fn Error_is_From_2(value: std::io::Error) -> impl std::convert::From<leasehold::Error> { value }
fn ErrorKind_13() -> leasehold::ErrorKind { leasehold::ErrorKind::Exhausted }
fn ErrorKind_14() -> leasehold::ErrorKind { leasehold::ErrorKind::TooSoon }
fn ErrorKind_15() -> leasehold::ErrorKind { leasehold::ErrorKind::Stopped }
use leasehold::FailedAttempt as _;
fn FailedAttempt(value: leasehold::FailedAttempt) -> leasehold::FailedAttempt { value }
fn FailedAttempt_attempt<'this>(this: &'this leasehold::FailedAttempt) -> (&'this leasehold::SlotAttempt,) { let exact = (<leasehold::FailedAttempt>::attempt(this),); exact }
fn FailedAttempt_failed_at<'this>(this: &'this leasehold::FailedAttempt) -> (std::time::SystemTime,) { let exact = (<leasehold::FailedAttempt>::failed_at(this),); exact }
fn FailedAttempt_error<'this>(this: &'this leasehold::FailedAttempt) -> (std::option::Option<&'this str>,) { let exact = (<leasehold::FailedAttempt>::error(this),); exact }
fn FailedAttempt_exit_code<'this>(this: &'this leasehold::FailedAttempt) -> (std::option::Option<i32>,) { let exact = (<leasehold::FailedAttempt>::exit_code(this),); exact }
fn FailedAttempt_is_Send(value: leasehold::FailedAttempt) -> impl std::marker::Send { value }
fn FailedAttempt_is_Sync(value: leasehold::FailedAttempt) -> impl std::marker::Sync { value }
fn FailedAttempt_is_Unpin(value: leasehold::FailedAttempt) -> impl std::marker::Unpin { value }
fn FailedAttempt_is_UnwindSafe(value: leasehold::FailedAttempt) -> impl std::panic::UnwindSafe { value }
fn FailedAttempt_is_RefUnwindSafe(value: leasehold::FailedAttempt) -> impl std::panic::RefUnwindSafe { value }
fn FailedAttempt_is_Debug(value: leasehold::FailedAttempt) -> impl std::fmt::Debug { value }
fn FailedAttempt_is_Clone(value: leasehold::FailedAttempt) -> impl std::clone::Clone { value }
fn FailedAttempt_is_Display(value: leasehold::FailedAttempt) -> impl std::fmt::Display { value }
use leasehold::FoundKey as _;
fn FoundKey(value: leasehold::FoundKey) -> leasehold::FoundKey { value }
fn FoundKey_key<'this>(this: &'this leasehold::FoundKey) -> (&'this [u8],) { let exact = (<leasehold::FoundKey>::key(this),); exact }
fn FoundKey_server<'this>(this: &'this leasehold::FoundKey) -> (&'this str,) { let exact = (<leasehold::FoundKey>::server(this),); exact }
fn FoundKey_read<'this>(this: &'this leasehold::FoundKey) -> impl std::future::Future<Output = std::result::Result<std::option::Option<leasehold::Inspection>, leasehold::Error>> + Send { <leasehold::FoundKey>::read(this) }
fn FoundKey_is_Send(value: leasehold::FoundKey) -> impl std::marker::Send { value }
fn FoundKey_is_Sync(value: leasehold::FoundKey) -> impl std::marker::Sync { value }
fn FoundKey_is_Unpin(value: leasehold::FoundKey) -> impl std::marker::Unpin { value }
fn FoundKey_is_Debug(value: leasehold::FoundKey) -> impl std::fmt::Debug { value }
fn FoundKey_is_Clone(value: leasehold::FoundKey) -> impl std::clone::Clone { value }
fn Guard_try_upgrade<'this>(this: &'this leasehold::Guard) -> impl std::future::Future<Output = std::result::Result<std::result::Result<(), leasehold::Refused>, leasehold::Error>> + Send { <leasehold::Guard>::try_upgrade(this) }
fn Guard_run<F, W>(this: leasehold::Guard, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future { <leasehold::Guard>::run::<F, W>(this, work) }
fn Guard_run_is_Send<F, W>(this: leasehold::Guard, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> + Send where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future, F: Send, W: Send, W::Output: Send { <leasehold::Guard>::run::<F, W>(this, work) }
fn Health_is_Serialize(value: leasehold::Health) -> impl serde::Serialize { value }
fn Held_permit_number<'this>(this: &'this leasehold::Held) -> (std::option::Option<u32>,) { let exact = (<leasehold::Held>::permit_number(this),); exact }
fn Held_slot_attempt<'this>(this: &'this leasehold::Held) -> (std::option::Option<&'this leasehold::SlotAttempt>,) { let exact = (<leasehold::Held>::slot_attempt(this),); exact }
fn Held_describe_failure<'this>(this: &'this leasehold::Held, error: impl std::fmt::Display) -> ((),) { let exact = (<leasehold::Held>::describe_failure(this, error),); exact }
fn Held_stop_requested<'this>(this: &'this leasehold::Held) -> impl std::future::Future<Output = std::string::String> + Send { <leasehold::Held>::stop_requested(this) }
fn Held_is_stop_requested<'this>(this: &'this leasehold::Held) -> (bool,) { let exact = (<leasehold::Held>::is_stop_requested(this),); exact }
fn Held_stop_reason<'this>(this: &'this leasehold::Held) -> (std::option::Option<&'this str>,) { let exact = (<leasehold::Held>::stop_reason(this),); exact }
fn Held_stop_token<'this>(this: &'this leasehold::Held) -> (tokio_util::sync::CancellationToken,) { let exact = (<leasehold::Held>::stop_token(this),); exact }
use leasehold::HoldOptions as _;
fn HoldOptions_renewed<This>(this: This, lease: std::time::Duration) -> (std::result::Result<This, leasehold::Error>,) where This: leasehold::HoldOptions { let exact = (<This as leasehold::HoldOptions>::renewed(this, lease),); exact }
fn HoldOptions_fixed<This>(this: This, lease: std::time::Duration) -> (std::result::Result<This, leasehold::Error>,) where This: leasehold::HoldOptions { let exact = (<This as leasehold::HoldOptions>::fixed(this, lease),); exact }
fn HoldOptions_max_hold<This>(this: This, limit: std::time::Duration) -> (std::result::Result<This, leasehold::Error>,) where This: leasehold::HoldOptions { let exact = (<This as leasehold::HoldOptions>::max_hold(this, limit),); exact }
fn HoldOptions_stall_after<This>(this: This, limit: std::time::Duration) -> (std::result::Result<This, leasehold::Error>,) where This: leasehold::HoldOptions { let exact = (<This as leasehold::HoldOptions>::stall_after(this, limit),); exact }
fn HoldOptions_max_waiters<This>(this: This, limit: u32) -> (std::result::Result<This, leasehold::Error>,) where This: leasehold::HoldOptions { let exact = (<This as leasehold::HoldOptions>::max_waiters(this, limit),); exact }
fn HoldOptions_label<This>(this: This, label: &str) -> (std::result::Result<This, leasehold::Error>,) where This: leasehold::HoldOptions { let exact = (<This as leasehold::HoldOptions>::label(this, label),); exact }
fn HoldOptions_anonymous<This>(this: This) -> (This,) where This: leasehold::HoldOptions { let exact = (<This as leasehold::HoldOptions>::anonymous(this),); exact }
fn HoldOptions_on_wait<This>(this: This, callback: impl std::ops::Fn(&leasehold::Busy) + std::marker::Send + std::marker::Sync + 'static) -> (This,) where This: leasehold::HoldOptions { let exact = (<This as leasehold::HoldOptions>::on_wait(this, callback),); exact }
fn HoldOptions_metrics_class<This>(this: This, class: &str) -> (This,) where This: leasehold::HoldOptions { let exact = (<This as leasehold::HoldOptions>::metrics_class(this, class),); exact }
fn HoldOptions_is_HoldOptions(value: leasehold::blocking::Election) -> impl leasehold::HoldOptions { value }
fn HoldOptions_is_HoldOptions_2(value: leasehold::blocking::AllLocks) -> impl leasehold::HoldOptions { value }
fn HoldOptions_is_HoldOptions_3(value: leasehold::blocking::NumberedPermits) -> impl leasehold::HoldOptions { value }
fn HoldOptions_is_HoldOptions_4(value: leasehold::blocking::Lock) -> impl leasehold::HoldOptions { value }
fn HoldOptions_is_HoldOptions_5(value: leasehold::blocking::RwLock) -> impl leasehold::HoldOptions { value }
fn HoldOptions_is_HoldOptions_6(value: leasehold::blocking::Semaphore) -> impl leasehold::HoldOptions { value }
fn HoldOptions_is_HoldOptions_7(value: leasehold::NumberedPermits) -> impl leasehold::HoldOptions { value }
fn HoldOptions_is_HoldOptions_8(value: leasehold::RwLock) -> impl leasehold::HoldOptions { value }
fn HoldOptions_is_HoldOptions_9(value: leasehold::Semaphore) -> impl leasehold::HoldOptions { value }
fn HoldOptions_is_HoldOptions_10(value: leasehold::Lock) -> impl leasehold::HoldOptions { value }
use leasehold::Inspection as _;
fn Inspection(value: leasehold::Inspection) -> leasehold::Inspection { value }
fn Inspection_name<'this>(this: &'this leasehold::Inspection) -> (&'this str,) { let exact = (<leasehold::Inspection>::name(this),); exact }
fn Inspection_key<'this>(this: &'this leasehold::Inspection) -> (&'this str,) { let exact = (<leasehold::Inspection>::key(this),); exact }
fn Inspection_contents<'this>(this: &'this leasehold::Inspection) -> (&'this leasehold::Contents,) { let exact = (<leasehold::Inspection>::contents(this),); exact }
fn Inspection_is_free<'this>(this: &'this leasehold::Inspection) -> (bool,) { let exact = (<leasehold::Inspection>::is_free(this),); exact }
fn Inspection_kind<'this>(this: &'this leasehold::Inspection) -> (std::option::Option<leasehold::Kind>,) { let exact = (<leasehold::Inspection>::kind(this),); exact }
fn Inspection_holds<'this>(this: &'this leasehold::Inspection) -> (&'this [leasehold::SeenHold],) { let exact = (<leasehold::Inspection>::holds(this),); exact }
fn Inspection_as_lock<'this>(this: &'this leasehold::Inspection) -> (std::option::Option<leasehold::Seen>,) { let exact = (<leasehold::Inspection>::as_lock(this),); exact }
fn Inspection_remaining<'this>(this: &'this leasehold::Inspection) -> (leasehold::Remaining,) { let exact = (<leasehold::Inspection>::remaining(this),); exact }
fn Inspection_queue_len<'this>(this: &'this leasehold::Inspection) -> (u64,) { let exact = (<leasehold::Inspection>::queue_len(this),); exact }
fn Inspection_waiters<'this>(this: &'this leasehold::Inspection) -> (&'this [leasehold::SeenWaiter],) { let exact = (<leasehold::Inspection>::waiters(this),); exact }
fn Inspection_redisson_waiters<'this>(this: &'this leasehold::Inspection) -> (u64,) { let exact = (<leasehold::Inspection>::redisson_waiters(this),); exact }
fn Inspection_leader_value<'this>(this: &'this leasehold::Inspection) -> (std::option::Option<&'this str>,) { let exact = (<leasehold::Inspection>::leader_value(this),); exact }
fn Inspection_is_Send(value: leasehold::Inspection) -> impl std::marker::Send { value }
fn Inspection_is_Sync(value: leasehold::Inspection) -> impl std::marker::Sync { value }
fn Inspection_is_Unpin(value: leasehold::Inspection) -> impl std::marker::Unpin { value }
fn Inspection_is_UnwindSafe(value: leasehold::Inspection) -> impl std::panic::UnwindSafe { value }
fn Inspection_is_RefUnwindSafe(value: leasehold::Inspection) -> impl std::panic::RefUnwindSafe { value }
fn Inspection_is_Debug(value: leasehold::Inspection) -> impl std::fmt::Debug { value }
fn Inspection_is_Clone(value: leasehold::Inspection) -> impl std::clone::Clone { value }
use leasehold::JobStatus as _;
fn JobStatus(value: leasehold::JobStatus) -> leasehold::JobStatus { value }
fn JobStatus_read_at<'this>(this: &'this leasehold::JobStatus) -> (std::time::SystemTime,) { let exact = (<leasehold::JobStatus>::read_at(this),); exact }
fn JobStatus_running<'this>(this: &'this leasehold::JobStatus) -> (std::option::Option<&'this leasehold::SlotAttempt>,) { let exact = (<leasehold::JobStatus>::running(this),); exact }
fn JobStatus_is_failed<'this>(this: &'this leasehold::JobStatus) -> (bool,) { let exact = (<leasehold::JobStatus>::is_failed(this),); exact }
fn JobStatus_is_overdue<'this>(this: &'this leasehold::JobStatus) -> (bool,) { let exact = (<leasehold::JobStatus>::is_overdue(this),); exact }
fn JobStatus_last_success<'this>(this: &'this leasehold::JobStatus) -> (std::option::Option<&'this leasehold::Success>,) { let exact = (<leasehold::JobStatus>::last_success(this),); exact }
fn JobStatus_last_failure<'this>(this: &'this leasehold::JobStatus) -> (std::option::Option<&'this leasehold::FailedAttempt>,) { let exact = (<leasehold::JobStatus>::last_failure(this),); exact }
fn JobStatus_next_occurrence<'this>(this: &'this leasehold::JobStatus) -> (std::option::Option<std::time::SystemTime>,) { let exact = (<leasehold::JobStatus>::next_occurrence(this),); exact }
fn JobStatus_schedule<'this>(this: &'this leasehold::JobStatus) -> (std::option::Option<&'this str>,) { let exact = (<leasehold::JobStatus>::schedule(this),); exact }
fn JobStatus_zone<'this>(this: &'this leasehold::JobStatus) -> (std::option::Option<&'this str>,) { let exact = (<leasehold::JobStatus>::zone(this),); exact }
fn JobStatus_missed<'this>(this: &'this leasehold::JobStatus) -> (std::option::Option<leasehold::Missed>,) { let exact = (<leasehold::JobStatus>::missed(this),); exact }
fn JobStatus_is_Send(value: leasehold::JobStatus) -> impl std::marker::Send { value }
fn JobStatus_is_Sync(value: leasehold::JobStatus) -> impl std::marker::Sync { value }
fn JobStatus_is_Unpin(value: leasehold::JobStatus) -> impl std::marker::Unpin { value }
fn JobStatus_is_UnwindSafe(value: leasehold::JobStatus) -> impl std::panic::UnwindSafe { value }
fn JobStatus_is_RefUnwindSafe(value: leasehold::JobStatus) -> impl std::panic::RefUnwindSafe { value }
fn JobStatus_is_Debug(value: leasehold::JobStatus) -> impl std::fmt::Debug { value }
fn JobStatus_is_Clone(value: leasehold::JobStatus) -> impl std::clone::Clone { value }
fn JobStatus_is_Default(value: leasehold::JobStatus) -> impl std::default::Default { value }
use leasehold::Kind as _;
fn Kind(value: leasehold::Kind) -> leasehold::Kind { value }
fn Kind_2() -> leasehold::Kind { leasehold::Kind::Lock }
fn Kind_3() -> leasehold::Kind { leasehold::Kind::RwLock }
fn Kind_4() -> leasehold::Kind { leasehold::Kind::Semaphore }
fn Kind_5() -> leasehold::Kind { leasehold::Kind::Latch }
fn Kind_6() -> leasehold::Kind { leasehold::Kind::Barrier }
fn Kind_7() -> leasehold::Kind { leasehold::Kind::NumberedPermits }
fn Kind_is_Send(value: leasehold::Kind) -> impl std::marker::Send { value }
fn Kind_is_Sync(value: leasehold::Kind) -> impl std::marker::Sync { value }
fn Kind_is_Unpin(value: leasehold::Kind) -> impl std::marker::Unpin { value }
fn Kind_is_UnwindSafe(value: leasehold::Kind) -> impl std::panic::UnwindSafe { value }
fn Kind_is_RefUnwindSafe(value: leasehold::Kind) -> impl std::panic::RefUnwindSafe { value }
fn Kind_is_Debug(value: leasehold::Kind) -> impl std::fmt::Debug { value }
fn Kind_is_Clone(value: leasehold::Kind) -> impl std::clone::Clone { value }
fn Kind_is_Copy(value: leasehold::Kind) -> impl std::marker::Copy { value }
fn Kind_is_PartialEq(value: leasehold::Kind) -> impl std::cmp::PartialEq { value }
fn Kind_is_Eq(value: leasehold::Kind) -> impl std::cmp::Eq { value }
fn Kind_is_PartialOrd(value: leasehold::Kind) -> impl std::cmp::PartialOrd { value }
fn Kind_is_Ord(value: leasehold::Kind) -> impl std::cmp::Ord { value }
fn Kind_is_Hash(value: leasehold::Kind) -> impl std::hash::Hash { value }
fn Latch_try_close<'this>(this: &'this leasehold::Latch, count: u32) -> impl std::future::Future<Output = std::result::Result<std::result::Result<(), leasehold::Refused>, leasehold::Error>> + Send { <leasehold::Latch>::try_close(this, count) }
fn Latch_wait_timeout<'this>(this: &'this leasehold::Latch, within: std::time::Duration) -> impl std::future::Future<Output = std::result::Result<std::result::Result<(), leasehold::Refused>, leasehold::Error>> + Send { <leasehold::Latch>::wait_timeout(this, within) }
fn Leader_is_Serialize(value: leasehold::Leader) -> impl serde::Serialize { value }
fn Leadership_set_value<'this>(this: &'this mut leasehold::Leadership, value: &str) -> impl std::future::Future<Output = std::result::Result<(), leasehold::Error>> + Send { <leasehold::Leadership>::set_value(this, value) }
fn Leadership_is_Holding(value: leasehold::Leadership) -> impl leasehold_fencing::Holding { value }
fn Leadership_is_Reissue(value: leasehold::Leadership) -> impl leasehold_fencing::Reissue<Error = leasehold::Error> { value }
use leasehold::Listing as _;
fn Listing<T>(value: leasehold::Listing<T>) -> leasehold::Listing<T> { value }
fn Listing_next<'this, T>(this: &'this mut leasehold::Listing<T>) -> impl std::future::Future<Output = std::option::Option<std::result::Result<T, leasehold::Error>>> { <leasehold::Listing<T>>::next(this) }
fn Listing_next_is_Send<'this, T>(this: &'this mut leasehold::Listing<T>) -> impl std::future::Future<Output = std::option::Option<std::result::Result<T, leasehold::Error>>> + Send { <leasehold::Listing<T>>::next(this) }
fn Listing_is_Send<T>(value: leasehold::Listing<T>) -> impl std::marker::Send { value }
fn Listing_is_Sync<T>(value: leasehold::Listing<T>) -> impl std::marker::Sync { value }
fn Listing_is_Unpin<T>(value: leasehold::Listing<T>) -> impl std::marker::Unpin { value }
fn Listing_is_Stream<T>(value: leasehold::Listing<T>) -> impl futures_util::Stream<Item = std::result::Result<T, leasehold::Error>> { value }
fn Listing_is_Debug<T>(value: leasehold::Listing<T>) -> impl std::fmt::Debug { value }
fn Lock_job_status<'this>(this: &'this leasehold::Lock) -> impl std::future::Future<Output = std::result::Result<std::option::Option<leasehold::JobStatus>, leasehold::Error>> + Send { <leasehold::Lock>::job_status(this) }
fn Lock_register_job<'this>(this: &'this leasehold::Lock, slot: &leasehold::Slot) -> impl std::future::Future<Output = std::result::Result<leasehold::JobStatus, leasehold::Error>> + Send { <leasehold::Lock>::register_job(this, slot) }
fn Lock_forget_job<'this>(this: &'this leasehold::Lock) -> impl std::future::Future<Output = std::result::Result<bool, leasehold::Error>> + Send { <leasehold::Lock>::forget_job(this) }
fn Lock_request_stop<'this>(this: &'this leasehold::Lock, seen: &leasehold::Seen, reason: &str) -> impl std::future::Future<Output = std::result::Result<leasehold::StopOutcome, leasehold::Error>> + Send { <leasehold::Lock>::request_stop(this, seen, reason) }
fn Lock_try_run<'this, F, W>(this: &'this leasehold::Lock, work: F) -> impl std::future::Future<Output = std::result::Result<std::result::Result<leasehold::Done<W::Output>, leasehold::Busy>, leasehold::Error>> where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future { <leasehold::Lock>::try_run::<F, W>(this, work) }
fn Lock_try_run_is_Send<'this, F, W>(this: &'this leasehold::Lock, work: F) -> impl std::future::Future<Output = std::result::Result<std::result::Result<leasehold::Done<W::Output>, leasehold::Busy>, leasehold::Error>> + Send where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future, F: Send, W: Send, W::Output: Send { <leasehold::Lock>::try_run::<F, W>(this, work) }
fn Lock_run_within<'this, F, W>(this: &'this leasehold::Lock, within: std::time::Duration, work: F) -> impl std::future::Future<Output = std::result::Result<std::result::Result<leasehold::Done<W::Output>, leasehold::Busy>, leasehold::Error>> where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future { <leasehold::Lock>::run_within::<F, W>(this, within, work) }
fn Lock_run_within_is_Send<'this, F, W>(this: &'this leasehold::Lock, within: std::time::Duration, work: F) -> impl std::future::Future<Output = std::result::Result<std::result::Result<leasehold::Done<W::Output>, leasehold::Busy>, leasehold::Error>> + Send where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future, F: Send, W: Send, W::Output: Send { <leasehold::Lock>::run_within::<F, W>(this, within, work) }
fn Lock_scheduler<'this>(this: &'this leasehold::Lock, slot: leasehold::Slot) -> (std::result::Result<leasehold::Scheduler, leasehold::Error>,) { let exact = (<leasehold::Lock>::scheduler(this, slot),); exact }
fn LostReason_10() -> leasehold::LostReason { leasehold::LostReason::SteppedDown }
use leasehold::Missed as _;
fn Missed(value: leasehold::Missed) -> leasehold::Missed { value }
fn Missed_first<'this>(this: &'this leasehold::Missed) -> (std::time::SystemTime,) { let exact = (<leasehold::Missed>::first(this),); exact }
fn Missed_last<'this>(this: &'this leasehold::Missed) -> (std::time::SystemTime,) { let exact = (<leasehold::Missed>::last(this),); exact }
fn Missed_count<'this>(this: &'this leasehold::Missed) -> (u32,) { let exact = (<leasehold::Missed>::count(this),); exact }
fn Missed_is_Send(value: leasehold::Missed) -> impl std::marker::Send { value }
fn Missed_is_Sync(value: leasehold::Missed) -> impl std::marker::Sync { value }
fn Missed_is_Unpin(value: leasehold::Missed) -> impl std::marker::Unpin { value }
fn Missed_is_UnwindSafe(value: leasehold::Missed) -> impl std::panic::UnwindSafe { value }
fn Missed_is_RefUnwindSafe(value: leasehold::Missed) -> impl std::panic::RefUnwindSafe { value }
fn Missed_is_Debug(value: leasehold::Missed) -> impl std::fmt::Debug { value }
fn Missed_is_Clone(value: leasehold::Missed) -> impl std::clone::Clone { value }
fn Missed_is_Copy(value: leasehold::Missed) -> impl std::marker::Copy { value }
fn Missed_is_PartialEq(value: leasehold::Missed) -> impl std::cmp::PartialEq { value }
fn Missed_is_Eq(value: leasehold::Missed) -> impl std::cmp::Eq { value }
fn Missed_is_Display(value: leasehold::Missed) -> impl std::fmt::Display { value }
use leasehold::NumberedPermits as _;
fn NumberedPermits(value: leasehold::NumberedPermits) -> leasehold::NumberedPermits { value }
fn NumberedPermits_size<'this>(this: &'this leasehold::NumberedPermits) -> (u32,) { let exact = (<leasehold::NumberedPermits>::size(this),); exact }
fn NumberedPermits_renewed(this: leasehold::NumberedPermits, lease: std::time::Duration) -> (std::result::Result<leasehold::NumberedPermits, leasehold::Error>,) { let exact = (<leasehold::NumberedPermits>::renewed(this, lease),); exact }
fn NumberedPermits_fixed(this: leasehold::NumberedPermits, lease: std::time::Duration) -> (std::result::Result<leasehold::NumberedPermits, leasehold::Error>,) { let exact = (<leasehold::NumberedPermits>::fixed(this, lease),); exact }
fn NumberedPermits_max_hold(this: leasehold::NumberedPermits, limit: std::time::Duration) -> (std::result::Result<leasehold::NumberedPermits, leasehold::Error>,) { let exact = (<leasehold::NumberedPermits>::max_hold(this, limit),); exact }
fn NumberedPermits_stall_after(this: leasehold::NumberedPermits, limit: std::time::Duration) -> (std::result::Result<leasehold::NumberedPermits, leasehold::Error>,) { let exact = (<leasehold::NumberedPermits>::stall_after(this, limit),); exact }
fn NumberedPermits_max_waiters(this: leasehold::NumberedPermits, limit: u32) -> (std::result::Result<leasehold::NumberedPermits, leasehold::Error>,) { let exact = (<leasehold::NumberedPermits>::max_waiters(this, limit),); exact }
fn NumberedPermits_label(this: leasehold::NumberedPermits, label: &str) -> (std::result::Result<leasehold::NumberedPermits, leasehold::Error>,) { let exact = (<leasehold::NumberedPermits>::label(this, label),); exact }
fn NumberedPermits_anonymous(this: leasehold::NumberedPermits) -> (leasehold::NumberedPermits,) { let exact = (<leasehold::NumberedPermits>::anonymous(this),); exact }
fn NumberedPermits_on_wait(this: leasehold::NumberedPermits, callback: impl std::ops::Fn(&leasehold::Busy) + std::marker::Send + std::marker::Sync + 'static) -> (leasehold::NumberedPermits,) { let exact = (<leasehold::NumberedPermits>::on_wait(this, callback),); exact }
fn NumberedPermits_metrics_class(this: leasehold::NumberedPermits, class: &str) -> (leasehold::NumberedPermits,) { let exact = (<leasehold::NumberedPermits>::metrics_class(this, class),); exact }
fn NumberedPermits_name<'this>(this: &'this leasehold::NumberedPermits) -> (&'this str,) { let exact = (<leasehold::NumberedPermits>::name(this),); exact }
fn NumberedPermits_acquire_as<'this>(this: &'this leasehold::NumberedPermits, owner: &leasehold::Owner) -> (std::result::Result<leasehold::Guard, leasehold::Error>,) { let exact = (<leasehold::NumberedPermits>::acquire_as(this, owner),); exact }
fn NumberedPermits_inspect<'this>(this: &'this leasehold::NumberedPermits) -> impl std::future::Future<Output = std::result::Result<leasehold::SeenShares, leasehold::Error>> + Send { <leasehold::NumberedPermits>::inspect(this) }
fn NumberedPermits_request_stop<'this>(this: &'this leasehold::NumberedPermits, seen: &leasehold::SeenHold, reason: &str) -> impl std::future::Future<Output = std::result::Result<leasehold::StopOutcome, leasehold::Error>> + Send { <leasehold::NumberedPermits>::request_stop(this, seen, reason) }
fn NumberedPermits_force_release<'this>(this: &'this leasehold::NumberedPermits, seen: &leasehold::SeenHold) -> impl std::future::Future<Output = std::result::Result<leasehold::Evicted, leasehold::Error>> + Send { <leasehold::NumberedPermits>::force_release(this, seen) }
fn NumberedPermits_acquire<'this>(this: &'this leasehold::NumberedPermits) -> impl std::future::Future<Output = std::result::Result<leasehold::Permit, leasehold::Error>> + Send { <leasehold::NumberedPermits>::acquire(this) }
fn NumberedPermits_try_acquire<'this>(this: &'this leasehold::NumberedPermits) -> impl std::future::Future<Output = std::result::Result<std::result::Result<leasehold::Permit, leasehold::Busy>, leasehold::Error>> + Send { <leasehold::NumberedPermits>::try_acquire(this) }
fn NumberedPermits_acquire_within<'this>(this: &'this leasehold::NumberedPermits, within: std::time::Duration) -> impl std::future::Future<Output = std::result::Result<std::result::Result<leasehold::Permit, leasehold::Busy>, leasehold::Error>> + Send { <leasehold::NumberedPermits>::acquire_within(this, within) }
fn NumberedPermits_run<'this, F, W>(this: &'this leasehold::NumberedPermits, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> where F: std::ops::FnOnce(u32, leasehold::Held) -> W, W: std::future::Future { <leasehold::NumberedPermits>::run::<F, W>(this, work) }
fn NumberedPermits_run_is_Send<'this, F, W>(this: &'this leasehold::NumberedPermits, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> + Send where F: std::ops::FnOnce(u32, leasehold::Held) -> W, W: std::future::Future, F: Send, W: Send, W::Output: Send { <leasehold::NumberedPermits>::run::<F, W>(this, work) }
fn NumberedPermits_is_Send(value: leasehold::NumberedPermits) -> impl std::marker::Send { value }
fn NumberedPermits_is_Sync(value: leasehold::NumberedPermits) -> impl std::marker::Sync { value }
fn NumberedPermits_is_Unpin(value: leasehold::NumberedPermits) -> impl std::marker::Unpin { value }
fn NumberedPermits_is_Debug(value: leasehold::NumberedPermits) -> impl std::fmt::Debug { value }
fn NumberedPermits_is_Clone(value: leasehold::NumberedPermits) -> impl std::clone::Clone { value }
fn Once_into_result<T, E>(this: leasehold::Once<T, E>) -> (std::result::Result<std::option::Option<T>, E>,) where E: std::convert::From<leasehold::Error> { let exact = (<leasehold::Once<T, E>>::into_result(this),); exact }
fn OpenSlot_retry_in<'this>(this: &'this leasehold::OpenSlot) -> (std::time::Duration,) { let exact = (<leasehold::OpenSlot>::retry_in(this),); exact }
fn OpenSlot_last_failure<'this>(this: &'this leasehold::OpenSlot) -> (std::option::Option<&'this leasehold::FailedAttempt>,) { let exact = (<leasehold::OpenSlot>::last_failure(this),); exact }
fn OpenSlot_start<'this>(this: &'this leasehold::OpenSlot, held: &leasehold::Held) -> impl std::future::Future<Output = std::result::Result<leasehold::Start, leasehold::Error>> + Send { <leasehold::OpenSlot>::start(this, held) }
fn OpenSlot_record_failure<'this>(this: &'this leasehold::OpenSlot, attempt: &leasehold::SlotAttempt, error: &str, exit_code: std::option::Option<i32>) -> impl std::future::Future<Output = std::result::Result<(), leasehold::Error>> + Send { <leasehold::OpenSlot>::record_failure(this, attempt, error, exit_code) }
use leasehold::Permit as _;
fn Permit(value: leasehold::Permit) -> leasehold::Permit { value }
fn Permit_number<'this>(this: &'this leasehold::Permit) -> (u32,) { let exact = (<leasehold::Permit>::number(this),); exact }
fn Permit_into_guard(this: leasehold::Permit) -> (leasehold::Guard,) { let exact = (<leasehold::Permit>::into_guard(this),); exact }
fn Permit_run<F, W>(this: leasehold::Permit, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> where F: std::ops::FnOnce(u32, leasehold::Held) -> W, W: std::future::Future { <leasehold::Permit>::run::<F, W>(this, work) }
fn Permit_run_is_Send<F, W>(this: leasehold::Permit, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> + Send where F: std::ops::FnOnce(u32, leasehold::Held) -> W, W: std::future::Future, F: Send, W: Send, W::Output: Send { <leasehold::Permit>::run::<F, W>(this, work) }
fn Permit_release(this: leasehold::Permit) -> impl std::future::Future<Output = std::result::Result<leasehold::Outcome, leasehold::Error>> + Send { <leasehold::Permit>::release(this) }
fn Permit_is_Send(value: leasehold::Permit) -> impl std::marker::Send { value }
fn Permit_is_Sync(value: leasehold::Permit) -> impl std::marker::Sync { value }
fn Permit_is_Unpin(value: leasehold::Permit) -> impl std::marker::Unpin { value }
fn Permit_is_From(value: leasehold::blocking::Permit) -> impl std::convert::From<leasehold::Permit> { value }
fn Permit_is_Holding(value: leasehold::Permit) -> impl leasehold_fencing::Holding { value }
fn Permit_is_Reissue(value: leasehold::Permit) -> impl leasehold_fencing::Reissue<Error = leasehold::Error> { value }
fn Permit_is_Debug(value: leasehold::Permit) -> impl std::fmt::Debug { value }
fn Permit_is_Deref(value: leasehold::Permit) -> impl std::ops::Deref<Target = leasehold::Guard> { value }
fn QuorumClient_inspect<'this>(this: &'this leasehold::QuorumClient, name: &str) -> impl std::future::Future<Output = std::result::Result<leasehold::Inspection, leasehold::Error>> + Send { <leasehold::QuorumClient>::inspect(this, name) }
fn QuorumClient_list<'this>(this: &'this leasehold::QuorumClient, pattern: std::option::Option<&str>) -> (leasehold::Listing<leasehold::Inspection>,) { let exact = (<leasehold::QuorumClient>::list(this, pattern),); exact }
fn QuorumClient_is_From(value: leasehold::blocking::QuorumClient) -> impl std::convert::From<leasehold::QuorumClient> { value }
use leasehold::Refused as _;
fn Refused(value: leasehold::Refused) -> leasehold::Refused { value }
fn Refused_2() -> leasehold::Refused { leasehold::Refused::OtherReaders }
fn Refused_3() -> leasehold::Refused { leasehold::Refused::AlreadyClosed }
fn Refused_4() -> leasehold::Refused { leasehold::Refused::StillClosed }
fn Refused_5() -> leasehold::Refused { leasehold::Refused::PartiesMissing }
fn Refused_is_Send(value: leasehold::Refused) -> impl std::marker::Send { value }
fn Refused_is_Sync(value: leasehold::Refused) -> impl std::marker::Sync { value }
fn Refused_is_Unpin(value: leasehold::Refused) -> impl std::marker::Unpin { value }
fn Refused_is_UnwindSafe(value: leasehold::Refused) -> impl std::panic::UnwindSafe { value }
fn Refused_is_RefUnwindSafe(value: leasehold::Refused) -> impl std::panic::RefUnwindSafe { value }
fn Refused_is_Debug(value: leasehold::Refused) -> impl std::fmt::Debug { value }
fn Refused_is_Clone(value: leasehold::Refused) -> impl std::clone::Clone { value }
fn Refused_is_Copy(value: leasehold::Refused) -> impl std::marker::Copy { value }
fn Refused_is_PartialEq(value: leasehold::Refused) -> impl std::cmp::PartialEq { value }
fn Refused_is_Eq(value: leasehold::Refused) -> impl std::cmp::Eq { value }
fn Refused_is_Hash(value: leasehold::Refused) -> impl std::hash::Hash { value }
fn Refused_is_Error(value: leasehold::Refused) -> impl std::error::Error { value }
fn Refused_is_Display(value: leasehold::Refused) -> impl std::fmt::Display { value }
fn RwLock_anonymous(this: leasehold::RwLock) -> (leasehold::RwLock,) { let exact = (<leasehold::RwLock>::anonymous(this),); exact }
fn RwLock_request_stop<'this>(this: &'this leasehold::RwLock, seen: &leasehold::SeenHold, reason: &str) -> impl std::future::Future<Output = std::result::Result<leasehold::StopOutcome, leasehold::Error>> + Send { <leasehold::RwLock>::request_stop(this, seen, reason) }
use leasehold::Scan as _;
fn Scan(value: leasehold::Scan) -> leasehold::Scan { value }
fn Scan_exact_name<'this>(this: &'this leasehold::Scan) -> (std::option::Option<std::string::String>,) { let exact = (<leasehold::Scan>::exact_name(this),); exact }
fn Scan_is_complete<'this>(this: &'this leasehold::Scan) -> (bool,) { let exact = (<leasehold::Scan>::is_complete(this),); exact }
fn Scan_step<'this>(this: &'this mut leasehold::Scan) -> impl std::future::Future<Output = std::result::Result<std::vec::Vec<std::result::Result<leasehold::FoundKey, leasehold::Error>>, leasehold::Error>> + Send { <leasehold::Scan>::step(this) }
fn Scan_is_Send(value: leasehold::Scan) -> impl std::marker::Send { value }
fn Scan_is_Sync(value: leasehold::Scan) -> impl std::marker::Sync { value }
fn Scan_is_Unpin(value: leasehold::Scan) -> impl std::marker::Unpin { value }
fn Scan_is_Debug(value: leasehold::Scan) -> impl std::fmt::Debug { value }
use leasehold::Schedule as _;
fn Schedule(value: leasehold::Schedule) -> leasehold::Schedule { value }
fn Schedule_new(expression: &str, zone: &str) -> (std::result::Result<leasehold::Schedule, leasehold::Error>,) { let exact = (<leasehold::Schedule>::new(expression, zone),); exact }
fn Schedule_local(expression: &str) -> (std::result::Result<leasehold::Schedule, leasehold::Error>,) { let exact = (<leasehold::Schedule>::local(expression),); exact }
fn Schedule_expression<'this>(this: &'this leasehold::Schedule) -> (&'this str,) { let exact = (<leasehold::Schedule>::expression(this),); exact }
fn Schedule_zone<'this>(this: &'this leasehold::Schedule) -> (&'this str,) { let exact = (<leasehold::Schedule>::zone(this),); exact }
fn Schedule_next_after<'this>(this: &'this leasehold::Schedule, time: std::time::SystemTime) -> (std::option::Option<std::time::SystemTime>,) { let exact = (<leasehold::Schedule>::next_after(this, time),); exact }
fn Schedule_latest_at<'this>(this: &'this leasehold::Schedule, time: std::time::SystemTime) -> (std::option::Option<std::time::SystemTime>,) { let exact = (<leasehold::Schedule>::latest_at(this, time),); exact }
fn Schedule_is_Send(value: leasehold::Schedule) -> impl std::marker::Send { value }
fn Schedule_is_Sync(value: leasehold::Schedule) -> impl std::marker::Sync { value }
fn Schedule_is_Unpin(value: leasehold::Schedule) -> impl std::marker::Unpin { value }
fn Schedule_is_UnwindSafe(value: leasehold::Schedule) -> impl std::panic::UnwindSafe { value }
fn Schedule_is_RefUnwindSafe(value: leasehold::Schedule) -> impl std::panic::RefUnwindSafe { value }
fn Schedule_is_Clone(value: leasehold::Schedule) -> impl std::clone::Clone { value }
fn Schedule_is_PartialEq(value: leasehold::Schedule) -> impl std::cmp::PartialEq { value }
fn Schedule_is_Eq(value: leasehold::Schedule) -> impl std::cmp::Eq { value }
fn Schedule_is_Display(value: leasehold::Schedule) -> impl std::fmt::Display { value }
fn Schedule_is_Debug(value: leasehold::Schedule) -> impl std::fmt::Debug { value }
use leasehold::Scheduler as _;
fn Scheduler(value: leasehold::Scheduler) -> leasehold::Scheduler { value }
fn Scheduler_max_lateness(this: leasehold::Scheduler, limit: std::time::Duration) -> (std::result::Result<leasehold::Scheduler, leasehold::Error>,) { let exact = (<leasehold::Scheduler>::max_lateness(this, limit),); exact }
fn Scheduler_run<E, F, W>(this: leasehold::Scheduler, shutdown: impl std::future::Future, work: F) -> impl std::future::Future<Output = std::result::Result<(), leasehold::Error>> where E: std::fmt::Display, F: std::ops::FnMut(leasehold::Held, leasehold::SlotAttempt) -> W, W: std::future::Future<Output = std::result::Result<(), E>> { <leasehold::Scheduler>::run::<E, F, W>(this, shutdown, work) }
fn Scheduler_run_is_Send<E, F, W>(this: leasehold::Scheduler, shutdown: impl std::future::Future + Send, work: F) -> impl std::future::Future<Output = std::result::Result<(), leasehold::Error>> + Send where E: std::fmt::Display, F: std::ops::FnMut(leasehold::Held, leasehold::SlotAttempt) -> W, W: std::future::Future<Output = std::result::Result<(), E>>, E: Send, F: Send, W: Send, W::Output: Send { <leasehold::Scheduler>::run::<E, F, W>(this, shutdown, work) }
fn Scheduler_run_mut<E>(this: leasehold::Scheduler, shutdown: impl std::future::Future, work: impl std::ops::AsyncFnMut(leasehold::Held, leasehold::SlotAttempt) -> std::result::Result<(), E>) -> impl std::future::Future<Output = std::result::Result<(), leasehold::Error>> where E: std::fmt::Display { <leasehold::Scheduler>::run_mut::<E>(this, shutdown, work) }
fn Scheduler_next<'this>(this: &'this mut leasehold::Scheduler, shutdown: impl std::future::Future) -> impl std::future::Future<Output = std::result::Result<std::option::Option<leasehold::SlotRun>, leasehold::Error>> { <leasehold::Scheduler>::next(this, shutdown) }
fn Scheduler_next_is_Send<'this>(this: &'this mut leasehold::Scheduler, shutdown: impl std::future::Future + Send) -> impl std::future::Future<Output = std::result::Result<std::option::Option<leasehold::SlotRun>, leasehold::Error>> + Send { <leasehold::Scheduler>::next(this, shutdown) }
fn Scheduler_is_Send(value: leasehold::Scheduler) -> impl std::marker::Send { value }
fn Scheduler_is_Sync(value: leasehold::Scheduler) -> impl std::marker::Sync { value }
fn Scheduler_is_Unpin(value: leasehold::Scheduler) -> impl std::marker::Unpin { value }
fn Scheduler_is_Debug(value: leasehold::Scheduler) -> impl std::fmt::Debug { value }
fn Scheduler_is_Clone(value: leasehold::Scheduler) -> impl std::clone::Clone { value }
fn Seen_is_Serialize(value: leasehold::Seen) -> impl serde::Serialize { value }
fn SeenHold_number<'this>(this: &'this leasehold::SeenHold) -> (std::option::Option<u32>,) { let exact = (<leasehold::SeenHold>::number(this),); exact }
fn SeenHold_stop_reason<'this>(this: &'this leasehold::SeenHold) -> (std::option::Option<&'this str>,) { let exact = (<leasehold::SeenHold>::stop_reason(this),); exact }
fn SeenHold_is_Serialize(value: leasehold::SeenHold) -> impl serde::Serialize { value }
use leasehold::SeenRedisson as _;
fn SeenRedisson(value: leasehold::SeenRedisson) -> leasehold::SeenRedisson { value }
fn SeenRedisson_owners<'this>(this: &'this leasehold::SeenRedisson) -> (&'this [std::string::String],) { let exact = (<leasehold::SeenRedisson>::owners(this),); exact }
fn SeenRedisson_is_written<'this>(this: &'this leasehold::SeenRedisson) -> (std::option::Option<bool>,) { let exact = (<leasehold::SeenRedisson>::is_written(this),); exact }
fn SeenRedisson_is_Send(value: leasehold::SeenRedisson) -> impl std::marker::Send { value }
fn SeenRedisson_is_Sync(value: leasehold::SeenRedisson) -> impl std::marker::Sync { value }
fn SeenRedisson_is_Unpin(value: leasehold::SeenRedisson) -> impl std::marker::Unpin { value }
fn SeenRedisson_is_UnwindSafe(value: leasehold::SeenRedisson) -> impl std::panic::UnwindSafe { value }
fn SeenRedisson_is_RefUnwindSafe(value: leasehold::SeenRedisson) -> impl std::panic::RefUnwindSafe { value }
fn SeenRedisson_is_Debug(value: leasehold::SeenRedisson) -> impl std::fmt::Debug { value }
fn SeenRedisson_is_Clone(value: leasehold::SeenRedisson) -> impl std::clone::Clone { value }
fn SeenShares_is_Serialize(value: leasehold::SeenShares) -> impl serde::Serialize { value }
use leasehold::SeenWaiter as _;
fn SeenWaiter(value: leasehold::SeenWaiter) -> leasehold::SeenWaiter { value }
fn SeenWaiter_owner<'this>(this: &'this leasehold::SeenWaiter) -> (&'this str,) { let exact = (<leasehold::SeenWaiter>::owner(this),); exact }
fn SeenWaiter_kind<'this>(this: &'this leasehold::SeenWaiter) -> (leasehold::Kind,) { let exact = (<leasehold::SeenWaiter>::kind(this),); exact }
fn SeenWaiter_permits<'this>(this: &'this leasehold::SeenWaiter) -> (u64,) { let exact = (<leasehold::SeenWaiter>::permits(this),); exact }
fn SeenWaiter_is_writer<'this>(this: &'this leasehold::SeenWaiter) -> (bool,) { let exact = (<leasehold::SeenWaiter>::is_writer(this),); exact }
fn SeenWaiter_waited<'this>(this: &'this leasehold::SeenWaiter) -> (std::time::Duration,) { let exact = (<leasehold::SeenWaiter>::waited(this),); exact }
fn SeenWaiter_label<'this>(this: &'this leasehold::SeenWaiter) -> (std::option::Option<&'this str>,) { let exact = (<leasehold::SeenWaiter>::label(this),); exact }
fn SeenWaiter_host<'this>(this: &'this leasehold::SeenWaiter) -> (std::option::Option<&'this str>,) { let exact = (<leasehold::SeenWaiter>::host(this),); exact }
fn SeenWaiter_process<'this>(this: &'this leasehold::SeenWaiter) -> (std::option::Option<u32>,) { let exact = (<leasehold::SeenWaiter>::process(this),); exact }
fn SeenWaiter_is_Send(value: leasehold::SeenWaiter) -> impl std::marker::Send { value }
fn SeenWaiter_is_Sync(value: leasehold::SeenWaiter) -> impl std::marker::Sync { value }
fn SeenWaiter_is_Unpin(value: leasehold::SeenWaiter) -> impl std::marker::Unpin { value }
fn SeenWaiter_is_UnwindSafe(value: leasehold::SeenWaiter) -> impl std::panic::UnwindSafe { value }
fn SeenWaiter_is_RefUnwindSafe(value: leasehold::SeenWaiter) -> impl std::panic::RefUnwindSafe { value }
fn SeenWaiter_is_Debug(value: leasehold::SeenWaiter) -> impl std::fmt::Debug { value }
fn SeenWaiter_is_Clone(value: leasehold::SeenWaiter) -> impl std::clone::Clone { value }
fn SeenWaiter_is_Display(value: leasehold::SeenWaiter) -> impl std::fmt::Display { value }
fn Semaphore_anonymous(this: leasehold::Semaphore) -> (leasehold::Semaphore,) { let exact = (<leasehold::Semaphore>::anonymous(this),); exact }
fn Semaphore_request_stop<'this>(this: &'this leasehold::Semaphore, seen: &leasehold::SeenHold, reason: &str) -> impl std::future::Future<Output = std::result::Result<leasehold::StopOutcome, leasehold::Error>> + Send { <leasehold::Semaphore>::request_stop(this, seen, reason) }
fn Semaphore_try_run<'this, F, W>(this: &'this leasehold::Semaphore, work: F) -> impl std::future::Future<Output = std::result::Result<std::result::Result<leasehold::Done<W::Output>, leasehold::Busy>, leasehold::Error>> where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future { <leasehold::Semaphore>::try_run::<F, W>(this, work) }
fn Semaphore_try_run_is_Send<'this, F, W>(this: &'this leasehold::Semaphore, work: F) -> impl std::future::Future<Output = std::result::Result<std::result::Result<leasehold::Done<W::Output>, leasehold::Busy>, leasehold::Error>> + Send where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future, F: Send, W: Send, W::Output: Send { <leasehold::Semaphore>::try_run::<F, W>(this, work) }
fn Semaphore_run_within<'this, F, W>(this: &'this leasehold::Semaphore, within: std::time::Duration, work: F) -> impl std::future::Future<Output = std::result::Result<std::result::Result<leasehold::Done<W::Output>, leasehold::Busy>, leasehold::Error>> where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future { <leasehold::Semaphore>::run_within::<F, W>(this, within, work) }
fn Semaphore_run_within_is_Send<'this, F, W>(this: &'this leasehold::Semaphore, within: std::time::Duration, work: F) -> impl std::future::Future<Output = std::result::Result<std::result::Result<leasehold::Done<W::Output>, leasehold::Busy>, leasehold::Error>> + Send where F: std::ops::FnOnce(leasehold::Held) -> W, W: std::future::Future, F: Send, W: Send, W::Output: Send { <leasehold::Semaphore>::run_within::<F, W>(this, within, work) }
fn Slot_cron(schedule: leasehold::Schedule) -> (leasehold::Slot,) { let exact = (<leasehold::Slot>::cron(schedule),); exact }
fn Slot_schedule<'this>(this: &'this leasehold::Slot) -> (std::option::Option<&'this leasehold::Schedule>,) { let exact = (<leasehold::Slot>::schedule(this),); exact }
fn Slot_attempts(this: leasehold::Slot, limit: u32) -> (std::result::Result<leasehold::Slot, leasehold::Error>,) { let exact = (<leasehold::Slot>::attempts(this, limit),); exact }
fn Slot_retry_after(this: leasehold::Slot, delay: std::time::Duration) -> (std::result::Result<leasehold::Slot, leasehold::Error>,) { let exact = (<leasehold::Slot>::retry_after(this, delay),); exact }
fn Slot_force(this: leasehold::Slot) -> (leasehold::Slot,) { let exact = (<leasehold::Slot>::force(this),); exact }
fn Slot_at(this: leasehold::Slot, time: std::time::SystemTime) -> (leasehold::Slot,) { let exact = (<leasehold::Slot>::at(this, time),); exact }
use leasehold::SlotAttempt as _;
fn SlotAttempt(value: leasehold::SlotAttempt) -> leasehold::SlotAttempt { value }
fn SlotAttempt_slot<'this>(this: &'this leasehold::SlotAttempt) -> (std::string::String,) { let exact = (<leasehold::SlotAttempt>::slot(this),); exact }
fn SlotAttempt_scheduled_at<'this>(this: &'this leasehold::SlotAttempt) -> (std::option::Option<std::time::SystemTime>,) { let exact = (<leasehold::SlotAttempt>::scheduled_at(this),); exact }
fn SlotAttempt_number<'this>(this: &'this leasehold::SlotAttempt) -> (u32,) { let exact = (<leasehold::SlotAttempt>::number(this),); exact }
fn SlotAttempt_holder<'this>(this: &'this leasehold::SlotAttempt) -> (&'this leasehold::ClientHolder,) { let exact = (<leasehold::SlotAttempt>::holder(this),); exact }
fn SlotAttempt_missed<'this>(this: &'this leasehold::SlotAttempt) -> (std::option::Option<leasehold::Missed>,) { let exact = (<leasehold::SlotAttempt>::missed(this),); exact }
fn SlotAttempt_is_Send(value: leasehold::SlotAttempt) -> impl std::marker::Send { value }
fn SlotAttempt_is_Sync(value: leasehold::SlotAttempt) -> impl std::marker::Sync { value }
fn SlotAttempt_is_Unpin(value: leasehold::SlotAttempt) -> impl std::marker::Unpin { value }
fn SlotAttempt_is_UnwindSafe(value: leasehold::SlotAttempt) -> impl std::panic::UnwindSafe { value }
fn SlotAttempt_is_RefUnwindSafe(value: leasehold::SlotAttempt) -> impl std::panic::RefUnwindSafe { value }
fn SlotAttempt_is_Debug(value: leasehold::SlotAttempt) -> impl std::fmt::Debug { value }
fn SlotAttempt_is_Clone(value: leasehold::SlotAttempt) -> impl std::clone::Clone { value }
use leasehold::SlotRun as _;
fn SlotRun(value: leasehold::SlotRun) -> leasehold::SlotRun { value }
fn SlotRun_2(value: leasehold::SlotRun) -> (leasehold::Guard,) { let leasehold::SlotRun { guard: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn SlotRun_3(value: leasehold::SlotRun) -> (leasehold::OpenSlot,) { let leasehold::SlotRun { slot: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn SlotRun_4(value: leasehold::SlotRun) -> (leasehold::SlotAttempt,) { let leasehold::SlotRun { attempt: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn SlotRun_is_Send(value: leasehold::SlotRun) -> impl std::marker::Send { value }
fn SlotRun_is_Sync(value: leasehold::SlotRun) -> impl std::marker::Sync { value }
fn SlotRun_is_Unpin(value: leasehold::SlotRun) -> impl std::marker::Unpin { value }
fn SlotRun_is_Debug(value: leasehold::SlotRun) -> impl std::fmt::Debug { value }
use leasehold::Start as _;
fn Start(value: leasehold::Start) -> leasehold::Start { value }
fn Start_2(value: leasehold::Start) -> (leasehold::SlotAttempt,) { let leasehold::Start::Attempt { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Start_3(field0: leasehold::SlotAttempt) -> leasehold::Start { leasehold::Start::Attempt(field0) }
fn Start_4(value: leasehold::Start) -> (leasehold::Success,) { let leasehold::Start::AlreadyDone { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Start_5(field0: leasehold::Success) -> leasehold::Start { leasehold::Start::AlreadyDone(field0) }
fn Start_6(value: leasehold::Start) -> (std::time::Duration,) { let leasehold::Start::RetryIn { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn Start_7(field0: std::time::Duration) -> leasehold::Start { leasehold::Start::RetryIn(field0) }
fn Start_8(value: leasehold::Start) { match value { leasehold::Start::Attempt { .. } => {} leasehold::Start::AlreadyDone { .. } => {} leasehold::Start::RetryIn { .. } => {} } }
fn Start_is_Send(value: leasehold::Start) -> impl std::marker::Send { value }
fn Start_is_Sync(value: leasehold::Start) -> impl std::marker::Sync { value }
fn Start_is_Unpin(value: leasehold::Start) -> impl std::marker::Unpin { value }
fn Start_is_UnwindSafe(value: leasehold::Start) -> impl std::panic::UnwindSafe { value }
fn Start_is_RefUnwindSafe(value: leasehold::Start) -> impl std::panic::RefUnwindSafe { value }
fn Start_is_Debug(value: leasehold::Start) -> impl std::fmt::Debug { value }
fn Start_is_Clone(value: leasehold::Start) -> impl std::clone::Clone { value }
fn States_is_Stream(value: leasehold::States) -> impl futures_util::Stream<Item = leasehold::HoldState> { value }
use leasehold::StopOutcome as _;
fn StopOutcome(value: leasehold::StopOutcome) -> leasehold::StopOutcome { value }
fn StopOutcome_2() -> leasehold::StopOutcome { leasehold::StopOutcome::Requested }
fn StopOutcome_3() -> leasehold::StopOutcome { leasehold::StopOutcome::Changed }
fn StopOutcome_4() -> leasehold::StopOutcome { leasehold::StopOutcome::Unsupported }
fn StopOutcome_is_Send(value: leasehold::StopOutcome) -> impl std::marker::Send { value }
fn StopOutcome_is_Sync(value: leasehold::StopOutcome) -> impl std::marker::Sync { value }
fn StopOutcome_is_Unpin(value: leasehold::StopOutcome) -> impl std::marker::Unpin { value }
fn StopOutcome_is_UnwindSafe(value: leasehold::StopOutcome) -> impl std::panic::UnwindSafe { value }
fn StopOutcome_is_RefUnwindSafe(value: leasehold::StopOutcome) -> impl std::panic::RefUnwindSafe { value }
fn StopOutcome_is_Debug(value: leasehold::StopOutcome) -> impl std::fmt::Debug { value }
fn StopOutcome_is_Clone(value: leasehold::StopOutcome) -> impl std::clone::Clone { value }
fn StopOutcome_is_Copy(value: leasehold::StopOutcome) -> impl std::marker::Copy { value }
fn StopOutcome_is_PartialEq(value: leasehold::StopOutcome) -> impl std::cmp::PartialEq { value }
fn StopOutcome_is_Eq(value: leasehold::StopOutcome) -> impl std::cmp::Eq { value }
use leasehold::Stream as _;
fn Stream(value: impl leasehold::Stream) -> impl futures_util::Stream { value }
fn Success_attempt<'this>(this: &'this leasehold::Success) -> (u32,) { let exact = (<leasehold::Success>::attempt(this),); exact }
fn blocking_AllAttempt_into_result(this: leasehold::blocking::AllAttempt) -> (std::result::Result<leasehold::blocking::AllGuard, leasehold::Busy>,) { let exact = (<leasehold::blocking::AllAttempt>::into_result(this),); exact }
fn blocking_AllGuard_run<T>(this: leasehold::blocking::AllGuard, work: impl std::ops::FnOnce(leasehold::blocking::AllHeld) -> T) -> (leasehold::Done<T>,) { let exact = (<leasehold::blocking::AllGuard>::run::<T>(this, work),); exact }
fn blocking_AllHeld_is_stop_requested<'this>(this: &'this leasehold::blocking::AllHeld) -> (bool,) { let exact = (<leasehold::blocking::AllHeld>::is_stop_requested(this),); exact }
fn blocking_AllHeld_stop_requested<'this>(this: &'this leasehold::blocking::AllHeld) -> (std::option::Option<std::string::String>,) { let exact = (<leasehold::blocking::AllHeld>::stop_requested(this),); exact }
fn blocking_AllLocks_anonymous(this: leasehold::blocking::AllLocks) -> (leasehold::blocking::AllLocks,) { let exact = (<leasehold::blocking::AllLocks>::anonymous(this),); exact }
fn blocking_AllLocks_min_hold(this: leasehold::blocking::AllLocks, minimum: std::time::Duration) -> (std::result::Result<leasehold::blocking::AllLocks, leasehold::Error>,) { let exact = (<leasehold::blocking::AllLocks>::min_hold(this, minimum),); exact }
fn blocking_AllLocks_try_run<'this, T>(this: &'this leasehold::blocking::AllLocks, work: impl std::ops::FnOnce(leasehold::blocking::AllHeld) -> T) -> (std::result::Result<std::result::Result<leasehold::Done<T>, leasehold::Busy>, leasehold::Error>,) { let exact = (<leasehold::blocking::AllLocks>::try_run::<T>(this, work),); exact }
fn blocking_AllLocks_run_within<'this, T>(this: &'this leasehold::blocking::AllLocks, within: std::time::Duration, work: impl std::ops::FnOnce(leasehold::blocking::AllHeld) -> T) -> (std::result::Result<std::result::Result<leasehold::Done<T>, leasehold::Busy>, leasehold::Error>,) { let exact = (<leasehold::blocking::AllLocks>::run_within::<T>(this, within, work),); exact }
use leasehold::blocking::AnyClient as _;
fn blocking_AnyClient(value: leasehold::blocking::AnyClient) -> leasehold::blocking::AnyClient { value }
fn blocking_AnyClient_lock<'this>(this: &'this leasehold::blocking::AnyClient, name: &str) -> (std::result::Result<leasehold::blocking::Lock, leasehold::Error>,) { let exact = (<leasehold::blocking::AnyClient>::lock(this, name),); exact }
fn blocking_AnyClient_inspect<'this>(this: &'this leasehold::blocking::AnyClient, name: &str) -> (std::result::Result<leasehold::Inspection, leasehold::Error>,) { let exact = (<leasehold::blocking::AnyClient>::inspect(this, name),); exact }
fn blocking_AnyClient_address<'this>(this: &'this leasehold::blocking::AnyClient) -> (&'this str,) { let exact = (<leasehold::blocking::AnyClient>::address(this),); exact }
fn blocking_AnyClient_list<'this>(this: &'this leasehold::blocking::AnyClient, pattern: std::option::Option<&str>) -> (leasehold::blocking::Listing<leasehold::Inspection>,) { let exact = (<leasehold::blocking::AnyClient>::list(this, pattern),); exact }
fn blocking_AnyClient_health<'this>(this: &'this leasehold::blocking::AnyClient) -> (leasehold::Health,) { let exact = (<leasehold::blocking::AnyClient>::health(this),); exact }
fn blocking_AnyClient_close_within<'this>(this: &'this leasehold::blocking::AnyClient, within: std::time::Duration) -> ((),) { let exact = (<leasehold::blocking::AnyClient>::close_within(this, within),); exact }
fn blocking_AnyClient_is_Send(value: leasehold::blocking::AnyClient) -> impl std::marker::Send { value }
fn blocking_AnyClient_is_Sync(value: leasehold::blocking::AnyClient) -> impl std::marker::Sync { value }
fn blocking_AnyClient_is_Unpin(value: leasehold::blocking::AnyClient) -> impl std::marker::Unpin { value }
fn blocking_AnyClient_is_Debug(value: leasehold::blocking::AnyClient) -> impl std::fmt::Debug { value }
fn blocking_AnyClient_is_Clone(value: leasehold::blocking::AnyClient) -> impl std::clone::Clone { value }
fn blocking_AnyClient_is_From(value: leasehold::blocking::AnyClient) -> impl std::convert::From<leasehold::blocking::Client> { value }
fn blocking_AnyClient_is_From_2(value: leasehold::blocking::AnyClient) -> impl std::convert::From<leasehold::blocking::QuorumClient> { value }
fn blocking_Attempt_into_result(this: leasehold::blocking::Attempt) -> (std::result::Result<leasehold::blocking::Guard, leasehold::Busy>,) { let exact = (<leasehold::blocking::Attempt>::into_result(this),); exact }
fn blocking_Barrier_wait_timeout<'this>(this: &'this leasehold::blocking::Barrier, within: std::time::Duration) -> (std::result::Result<std::result::Result<(), leasehold::Refused>, leasehold::Error>,) { let exact = (<leasehold::blocking::Barrier>::wait_timeout(this, within),); exact }
fn blocking_Client_numbered_permits<'this>(this: &'this leasehold::blocking::Client, name: &str, size: u32) -> (std::result::Result<leasehold::blocking::NumberedPermits, leasehold::Error>,) { let exact = (<leasehold::blocking::Client>::numbered_permits(this, name, size),); exact }
fn blocking_Client_inspect<'this>(this: &'this leasehold::blocking::Client, name: &str) -> (std::result::Result<leasehold::Inspection, leasehold::Error>,) { let exact = (<leasehold::blocking::Client>::inspect(this, name),); exact }
fn blocking_Client_list<'this>(this: &'this leasehold::blocking::Client, pattern: std::option::Option<&str>) -> (leasehold::blocking::Listing<leasehold::Inspection>,) { let exact = (<leasehold::blocking::Client>::list(this, pattern),); exact }
fn blocking_Client_list_jobs<'this>(this: &'this leasehold::blocking::Client, pattern: std::option::Option<&str>) -> (leasehold::blocking::Listing<(std::string::String, leasehold::JobStatus)>,) { let exact = (<leasehold::blocking::Client>::list_jobs(this, pattern),); exact }
fn blocking_Client_scan<'this>(this: &'this leasehold::blocking::Client, pattern: std::option::Option<&str>) -> (leasehold::blocking::Scan,) { let exact = (<leasehold::blocking::Client>::scan(this, pattern),); exact }
fn blocking_Election_fixed(this: leasehold::blocking::Election, lease: std::time::Duration) -> (std::result::Result<leasehold::blocking::Election, leasehold::Error>,) { let exact = (<leasehold::blocking::Election>::fixed(this, lease),); exact }
fn blocking_Election_max_hold(this: leasehold::blocking::Election, limit: std::time::Duration) -> (std::result::Result<leasehold::blocking::Election, leasehold::Error>,) { let exact = (<leasehold::blocking::Election>::max_hold(this, limit),); exact }
fn blocking_Election_max_waiters(this: leasehold::blocking::Election, limit: u32) -> (std::result::Result<leasehold::blocking::Election, leasehold::Error>,) { let exact = (<leasehold::blocking::Election>::max_waiters(this, limit),); exact }
fn blocking_Election_anonymous(this: leasehold::blocking::Election) -> (leasehold::blocking::Election,) { let exact = (<leasehold::blocking::Election>::anonymous(this),); exact }
fn blocking_Election_on_wait(this: leasehold::blocking::Election, callback: impl std::ops::Fn(&leasehold::Busy) + std::marker::Send + std::marker::Sync + 'static) -> (leasehold::blocking::Election,) { let exact = (<leasehold::blocking::Election>::on_wait(this, callback),); exact }
fn blocking_Election_metrics_class(this: leasehold::blocking::Election, class: &str) -> (leasehold::blocking::Election,) { let exact = (<leasehold::blocking::Election>::metrics_class(this, class),); exact }
fn blocking_Election_min_hold(this: leasehold::blocking::Election, minimum: std::time::Duration) -> (std::result::Result<leasehold::blocking::Election, leasehold::Error>,) { let exact = (<leasehold::blocking::Election>::min_hold(this, minimum),); exact }
fn blocking_Election_confirm_first(this: leasehold::blocking::Election) -> (leasehold::blocking::Election,) { let exact = (<leasehold::blocking::Election>::confirm_first(this),); exact }
fn blocking_Election_request_stop<'this>(this: &'this leasehold::blocking::Election, leader: &leasehold::Leader, reason: &str) -> (std::result::Result<leasehold::StopOutcome, leasehold::Error>,) { let exact = (<leasehold::blocking::Election>::request_stop(this, leader, reason),); exact }
fn blocking_Election_try_campaign<'this>(this: &'this leasehold::blocking::Election, value: &str) -> (std::result::Result<std::result::Result<leasehold::blocking::Leadership, leasehold::Busy>, leasehold::Error>,) { let exact = (<leasehold::blocking::Election>::try_campaign(this, value),); exact }
fn blocking_Election_campaign_within<'this>(this: &'this leasehold::blocking::Election, value: &str, within: std::time::Duration) -> (std::result::Result<std::result::Result<leasehold::blocking::Leadership, leasehold::Busy>, leasehold::Error>,) { let exact = (<leasehold::blocking::Election>::campaign_within(this, value, within),); exact }
use leasehold::blocking::FoundKey as _;
fn blocking_FoundKey(value: leasehold::blocking::FoundKey) -> leasehold::blocking::FoundKey { value }
fn blocking_FoundKey_key<'this>(this: &'this leasehold::blocking::FoundKey) -> (&'this [u8],) { let exact = (<leasehold::blocking::FoundKey>::key(this),); exact }
fn blocking_FoundKey_server<'this>(this: &'this leasehold::blocking::FoundKey) -> (&'this str,) { let exact = (<leasehold::blocking::FoundKey>::server(this),); exact }
fn blocking_FoundKey_read<'this>(this: &'this leasehold::blocking::FoundKey) -> (std::result::Result<std::option::Option<leasehold::Inspection>, leasehold::Error>,) { let exact = (<leasehold::blocking::FoundKey>::read(this),); exact }
fn blocking_FoundKey_is_Send(value: leasehold::blocking::FoundKey) -> impl std::marker::Send { value }
fn blocking_FoundKey_is_Sync(value: leasehold::blocking::FoundKey) -> impl std::marker::Sync { value }
fn blocking_FoundKey_is_Unpin(value: leasehold::blocking::FoundKey) -> impl std::marker::Unpin { value }
fn blocking_FoundKey_is_Debug(value: leasehold::blocking::FoundKey) -> impl std::fmt::Debug { value }
fn blocking_FoundKey_is_Clone(value: leasehold::blocking::FoundKey) -> impl std::clone::Clone { value }
fn blocking_Guard_run<T>(this: leasehold::blocking::Guard, work: impl std::ops::FnOnce(leasehold::blocking::Held) -> T) -> (leasehold::Done<T>,) { let exact = (<leasehold::blocking::Guard>::run::<T>(this, work),); exact }
fn blocking_Guard_try_upgrade<'this>(this: &'this leasehold::blocking::Guard) -> (std::result::Result<std::result::Result<(), leasehold::Refused>, leasehold::Error>,) { let exact = (<leasehold::blocking::Guard>::try_upgrade(this),); exact }
fn blocking_Held_slot_attempt<'this>(this: &'this leasehold::blocking::Held) -> (std::option::Option<&'this leasehold::SlotAttempt>,) { let exact = (<leasehold::blocking::Held>::slot_attempt(this),); exact }
fn blocking_Held_describe_failure<'this>(this: &'this leasehold::blocking::Held, error: impl std::fmt::Display) -> ((),) { let exact = (<leasehold::blocking::Held>::describe_failure(this, error),); exact }
fn blocking_Held_permit_number<'this>(this: &'this leasehold::blocking::Held) -> (std::option::Option<u32>,) { let exact = (<leasehold::blocking::Held>::permit_number(this),); exact }
fn blocking_Held_is_stop_requested<'this>(this: &'this leasehold::blocking::Held) -> (bool,) { let exact = (<leasehold::blocking::Held>::is_stop_requested(this),); exact }
fn blocking_Held_stop_reason<'this>(this: &'this leasehold::blocking::Held) -> (std::option::Option<&'this str>,) { let exact = (<leasehold::blocking::Held>::stop_reason(this),); exact }
fn blocking_Held_stop_token<'this>(this: &'this leasehold::blocking::Held) -> (tokio_util::sync::CancellationToken,) { let exact = (<leasehold::blocking::Held>::stop_token(this),); exact }
fn blocking_Held_stop_requested<'this>(this: &'this leasehold::blocking::Held) -> (std::option::Option<std::string::String>,) { let exact = (<leasehold::blocking::Held>::stop_requested(this),); exact }
fn blocking_Latch_try_close<'this>(this: &'this leasehold::blocking::Latch, count: u32) -> (std::result::Result<std::result::Result<(), leasehold::Refused>, leasehold::Error>,) { let exact = (<leasehold::blocking::Latch>::try_close(this, count),); exact }
fn blocking_Latch_wait_timeout<'this>(this: &'this leasehold::blocking::Latch, within: std::time::Duration) -> (std::result::Result<std::result::Result<(), leasehold::Refused>, leasehold::Error>,) { let exact = (<leasehold::blocking::Latch>::wait_timeout(this, within),); exact }
fn blocking_Leadership_set_value<'this>(this: &'this mut leasehold::blocking::Leadership, value: &str) -> (std::result::Result<(), leasehold::Error>,) { let exact = (<leasehold::blocking::Leadership>::set_value(this, value),); exact }
fn blocking_Leadership_is_Holding(value: leasehold::blocking::Leadership) -> impl leasehold_fencing::Holding { value }
use leasehold::blocking::Listing as _;
fn blocking_Listing<T>(value: leasehold::blocking::Listing<T>) -> leasehold::blocking::Listing<T> { value }
fn blocking_Listing_is_Send<T>(value: leasehold::blocking::Listing<T>) -> impl std::marker::Send { value }
fn blocking_Listing_is_Sync<T>(value: leasehold::blocking::Listing<T>) -> impl std::marker::Sync { value }
fn blocking_Listing_is_Unpin<T>(value: leasehold::blocking::Listing<T>) -> impl std::marker::Unpin { value }
fn blocking_Listing_is_Debug<T>(value: leasehold::blocking::Listing<T>) -> impl std::fmt::Debug where T: std::fmt::Debug { value }
fn blocking_Listing_is_Iterator<T>(value: leasehold::blocking::Listing<T>) -> impl std::iter::Iterator<Item = std::result::Result<T, leasehold::Error>> where T: std::marker::Send { value }
fn blocking_Lock_job_status<'this>(this: &'this leasehold::blocking::Lock) -> (std::result::Result<std::option::Option<leasehold::JobStatus>, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::job_status(this),); exact }
fn blocking_Lock_register_job<'this>(this: &'this leasehold::blocking::Lock, slot: &leasehold::Slot) -> (std::result::Result<leasehold::JobStatus, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::register_job(this, slot),); exact }
fn blocking_Lock_forget_job<'this>(this: &'this leasehold::blocking::Lock) -> (std::result::Result<bool, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::forget_job(this),); exact }
fn blocking_Lock_request_stop<'this>(this: &'this leasehold::blocking::Lock, seen: &leasehold::Seen, reason: &str) -> (std::result::Result<leasehold::StopOutcome, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::request_stop(this, seen, reason),); exact }
fn blocking_Lock_try_run<'this, T>(this: &'this leasehold::blocking::Lock, work: impl std::ops::FnOnce(leasehold::blocking::Held) -> T) -> (std::result::Result<std::result::Result<leasehold::Done<T>, leasehold::Busy>, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::try_run::<T>(this, work),); exact }
fn blocking_Lock_run_within<'this, T>(this: &'this leasehold::blocking::Lock, within: std::time::Duration, work: impl std::ops::FnOnce(leasehold::blocking::Held) -> T) -> (std::result::Result<std::result::Result<leasehold::Done<T>, leasehold::Busy>, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::run_within::<T>(this, within, work),); exact }
fn blocking_Lock_scheduler<'this>(this: &'this leasehold::blocking::Lock, slot: leasehold::Slot) -> (std::result::Result<leasehold::blocking::Scheduler, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::scheduler(this, slot),); exact }
use leasehold::blocking::NumberedPermits as _;
fn blocking_NumberedPermits(value: leasehold::blocking::NumberedPermits) -> leasehold::blocking::NumberedPermits { value }
fn blocking_NumberedPermits_renewed(this: leasehold::blocking::NumberedPermits, lease: std::time::Duration) -> (std::result::Result<leasehold::blocking::NumberedPermits, leasehold::Error>,) { let exact = (<leasehold::blocking::NumberedPermits>::renewed(this, lease),); exact }
fn blocking_NumberedPermits_fixed(this: leasehold::blocking::NumberedPermits, lease: std::time::Duration) -> (std::result::Result<leasehold::blocking::NumberedPermits, leasehold::Error>,) { let exact = (<leasehold::blocking::NumberedPermits>::fixed(this, lease),); exact }
fn blocking_NumberedPermits_max_hold(this: leasehold::blocking::NumberedPermits, limit: std::time::Duration) -> (std::result::Result<leasehold::blocking::NumberedPermits, leasehold::Error>,) { let exact = (<leasehold::blocking::NumberedPermits>::max_hold(this, limit),); exact }
fn blocking_NumberedPermits_stall_after(this: leasehold::blocking::NumberedPermits, limit: std::time::Duration) -> (std::result::Result<leasehold::blocking::NumberedPermits, leasehold::Error>,) { let exact = (<leasehold::blocking::NumberedPermits>::stall_after(this, limit),); exact }
fn blocking_NumberedPermits_max_waiters(this: leasehold::blocking::NumberedPermits, limit: u32) -> (std::result::Result<leasehold::blocking::NumberedPermits, leasehold::Error>,) { let exact = (<leasehold::blocking::NumberedPermits>::max_waiters(this, limit),); exact }
fn blocking_NumberedPermits_label(this: leasehold::blocking::NumberedPermits, label: &str) -> (std::result::Result<leasehold::blocking::NumberedPermits, leasehold::Error>,) { let exact = (<leasehold::blocking::NumberedPermits>::label(this, label),); exact }
fn blocking_NumberedPermits_anonymous(this: leasehold::blocking::NumberedPermits) -> (leasehold::blocking::NumberedPermits,) { let exact = (<leasehold::blocking::NumberedPermits>::anonymous(this),); exact }
fn blocking_NumberedPermits_on_wait(this: leasehold::blocking::NumberedPermits, callback: impl std::ops::Fn(&leasehold::Busy) + std::marker::Send + std::marker::Sync + 'static) -> (leasehold::blocking::NumberedPermits,) { let exact = (<leasehold::blocking::NumberedPermits>::on_wait(this, callback),); exact }
fn blocking_NumberedPermits_metrics_class(this: leasehold::blocking::NumberedPermits, class: &str) -> (leasehold::blocking::NumberedPermits,) { let exact = (<leasehold::blocking::NumberedPermits>::metrics_class(this, class),); exact }
fn blocking_NumberedPermits_name<'this>(this: &'this leasehold::blocking::NumberedPermits) -> (&'this str,) { let exact = (<leasehold::blocking::NumberedPermits>::name(this),); exact }
fn blocking_NumberedPermits_acquire_as<'this>(this: &'this leasehold::blocking::NumberedPermits, owner: &leasehold::Owner) -> (std::result::Result<leasehold::blocking::Guard, leasehold::Error>,) { let exact = (<leasehold::blocking::NumberedPermits>::acquire_as(this, owner),); exact }
fn blocking_NumberedPermits_size<'this>(this: &'this leasehold::blocking::NumberedPermits) -> (u32,) { let exact = (<leasehold::blocking::NumberedPermits>::size(this),); exact }
fn blocking_NumberedPermits_acquire<'this>(this: &'this leasehold::blocking::NumberedPermits) -> (std::result::Result<leasehold::blocking::Permit, leasehold::Error>,) { let exact = (<leasehold::blocking::NumberedPermits>::acquire(this),); exact }
fn blocking_NumberedPermits_inspect<'this>(this: &'this leasehold::blocking::NumberedPermits) -> (std::result::Result<leasehold::SeenShares, leasehold::Error>,) { let exact = (<leasehold::blocking::NumberedPermits>::inspect(this),); exact }
fn blocking_NumberedPermits_request_stop<'this>(this: &'this leasehold::blocking::NumberedPermits, seen: &leasehold::SeenHold, reason: &str) -> (std::result::Result<leasehold::StopOutcome, leasehold::Error>,) { let exact = (<leasehold::blocking::NumberedPermits>::request_stop(this, seen, reason),); exact }
fn blocking_NumberedPermits_force_release<'this>(this: &'this leasehold::blocking::NumberedPermits, seen: &leasehold::SeenHold) -> (std::result::Result<leasehold::Evicted, leasehold::Error>,) { let exact = (<leasehold::blocking::NumberedPermits>::force_release(this, seen),); exact }
fn blocking_NumberedPermits_try_acquire<'this>(this: &'this leasehold::blocking::NumberedPermits) -> (std::result::Result<std::result::Result<leasehold::blocking::Permit, leasehold::Busy>, leasehold::Error>,) { let exact = (<leasehold::blocking::NumberedPermits>::try_acquire(this),); exact }
fn blocking_NumberedPermits_acquire_within<'this>(this: &'this leasehold::blocking::NumberedPermits, within: std::time::Duration) -> (std::result::Result<std::result::Result<leasehold::blocking::Permit, leasehold::Busy>, leasehold::Error>,) { let exact = (<leasehold::blocking::NumberedPermits>::acquire_within(this, within),); exact }
fn blocking_NumberedPermits_run<'this, T>(this: &'this leasehold::blocking::NumberedPermits, work: impl std::ops::FnOnce(u32, leasehold::blocking::Held) -> T) -> (std::result::Result<leasehold::Done<T>, leasehold::Error>,) { let exact = (<leasehold::blocking::NumberedPermits>::run::<T>(this, work),); exact }
fn blocking_NumberedPermits_is_Send(value: leasehold::blocking::NumberedPermits) -> impl std::marker::Send { value }
fn blocking_NumberedPermits_is_Sync(value: leasehold::blocking::NumberedPermits) -> impl std::marker::Sync { value }
fn blocking_NumberedPermits_is_Unpin(value: leasehold::blocking::NumberedPermits) -> impl std::marker::Unpin { value }
fn blocking_NumberedPermits_is_Debug(value: leasehold::blocking::NumberedPermits) -> impl std::fmt::Debug { value }
fn blocking_NumberedPermits_is_Clone(value: leasehold::blocking::NumberedPermits) -> impl std::clone::Clone { value }
fn blocking_OpenSlot_retry_in<'this>(this: &'this leasehold::blocking::OpenSlot) -> (std::time::Duration,) { let exact = (<leasehold::blocking::OpenSlot>::retry_in(this),); exact }
fn blocking_OpenSlot_last_failure<'this>(this: &'this leasehold::blocking::OpenSlot) -> (std::option::Option<&'this leasehold::FailedAttempt>,) { let exact = (<leasehold::blocking::OpenSlot>::last_failure(this),); exact }
fn blocking_OpenSlot_record_failure<'this>(this: &'this leasehold::blocking::OpenSlot, attempt: &leasehold::SlotAttempt, error: &str, exit_code: std::option::Option<i32>) -> (std::result::Result<(), leasehold::Error>,) { let exact = (<leasehold::blocking::OpenSlot>::record_failure(this, attempt, error, exit_code),); exact }
fn blocking_OpenSlot_start<'this>(this: &'this leasehold::blocking::OpenSlot, held: &leasehold::blocking::Held) -> (std::result::Result<leasehold::Start, leasehold::Error>,) { let exact = (<leasehold::blocking::OpenSlot>::start(this, held),); exact }
use leasehold::blocking::Permit as _;
fn blocking_Permit(value: leasehold::blocking::Permit) -> leasehold::blocking::Permit { value }
fn blocking_Permit_number<'this>(this: &'this leasehold::blocking::Permit) -> (u32,) { let exact = (<leasehold::blocking::Permit>::number(this),); exact }
fn blocking_Permit_into_guard(this: leasehold::blocking::Permit) -> (leasehold::blocking::Guard,) { let exact = (<leasehold::blocking::Permit>::into_guard(this),); exact }
fn blocking_Permit_run<T>(this: leasehold::blocking::Permit, work: impl std::ops::FnOnce(u32, leasehold::blocking::Held) -> T) -> (leasehold::Done<T>,) { let exact = (<leasehold::blocking::Permit>::run::<T>(this, work),); exact }
fn blocking_Permit_release(this: leasehold::blocking::Permit) -> (std::result::Result<leasehold::Outcome, leasehold::Error>,) { let exact = (<leasehold::blocking::Permit>::release(this),); exact }
fn blocking_Permit_is_Send(value: leasehold::blocking::Permit) -> impl std::marker::Send { value }
fn blocking_Permit_is_Sync(value: leasehold::blocking::Permit) -> impl std::marker::Sync { value }
fn blocking_Permit_is_Unpin(value: leasehold::blocking::Permit) -> impl std::marker::Unpin { value }
fn blocking_Permit_is_Debug(value: leasehold::blocking::Permit) -> impl std::fmt::Debug { value }
fn blocking_Permit_is_Holding(value: leasehold::blocking::Permit) -> impl leasehold_fencing::Holding { value }
fn blocking_Permit_is_Deref(value: leasehold::blocking::Permit) -> impl std::ops::Deref<Target = leasehold::blocking::Guard> { value }
fn blocking_QuorumClient_as_async<'this>(this: &'this leasehold::blocking::QuorumClient) -> (&'this leasehold::QuorumClient,) { let exact = (<leasehold::blocking::QuorumClient>::as_async(this),); exact }
fn blocking_QuorumClient_inspect<'this>(this: &'this leasehold::blocking::QuorumClient, name: &str) -> (std::result::Result<leasehold::Inspection, leasehold::Error>,) { let exact = (<leasehold::blocking::QuorumClient>::inspect(this, name),); exact }
fn blocking_QuorumClient_list<'this>(this: &'this leasehold::blocking::QuorumClient, pattern: std::option::Option<&str>) -> (leasehold::blocking::Listing<leasehold::Inspection>,) { let exact = (<leasehold::blocking::QuorumClient>::list(this, pattern),); exact }
fn blocking_RwLock_anonymous(this: leasehold::blocking::RwLock) -> (leasehold::blocking::RwLock,) { let exact = (<leasehold::blocking::RwLock>::anonymous(this),); exact }
fn blocking_RwLock_request_stop<'this>(this: &'this leasehold::blocking::RwLock, seen: &leasehold::SeenHold, reason: &str) -> (std::result::Result<leasehold::StopOutcome, leasehold::Error>,) { let exact = (<leasehold::blocking::RwLock>::request_stop(this, seen, reason),); exact }
use leasehold::blocking::Scan as _;
fn blocking_Scan(value: leasehold::blocking::Scan) -> leasehold::blocking::Scan { value }
fn blocking_Scan_exact_name<'this>(this: &'this leasehold::blocking::Scan) -> (std::option::Option<std::string::String>,) { let exact = (<leasehold::blocking::Scan>::exact_name(this),); exact }
fn blocking_Scan_is_complete<'this>(this: &'this leasehold::blocking::Scan) -> (bool,) { let exact = (<leasehold::blocking::Scan>::is_complete(this),); exact }
fn blocking_Scan_step<'this>(this: &'this mut leasehold::blocking::Scan) -> (std::result::Result<std::vec::Vec<std::result::Result<leasehold::blocking::FoundKey, leasehold::Error>>, leasehold::Error>,) { let exact = (<leasehold::blocking::Scan>::step(this),); exact }
fn blocking_Scan_is_Send(value: leasehold::blocking::Scan) -> impl std::marker::Send { value }
fn blocking_Scan_is_Sync(value: leasehold::blocking::Scan) -> impl std::marker::Sync { value }
fn blocking_Scan_is_Unpin(value: leasehold::blocking::Scan) -> impl std::marker::Unpin { value }
fn blocking_Scan_is_Debug(value: leasehold::blocking::Scan) -> impl std::fmt::Debug { value }
use leasehold::blocking::Scheduler as _;
fn blocking_Scheduler(value: leasehold::blocking::Scheduler) -> leasehold::blocking::Scheduler { value }
fn blocking_Scheduler_max_lateness(this: leasehold::blocking::Scheduler, limit: std::time::Duration) -> (std::result::Result<leasehold::blocking::Scheduler, leasehold::Error>,) { let exact = (<leasehold::blocking::Scheduler>::max_lateness(this, limit),); exact }
fn blocking_Scheduler_run<E>(this: leasehold::blocking::Scheduler, shutdown: &tokio_util::sync::CancellationToken, work: impl std::ops::FnMut(leasehold::blocking::Held, leasehold::SlotAttempt) -> std::result::Result<(), E>) -> (std::result::Result<(), leasehold::Error>,) where E: std::fmt::Display { let exact = (<leasehold::blocking::Scheduler>::run::<E>(this, shutdown, work),); exact }
fn blocking_Scheduler_is_Send(value: leasehold::blocking::Scheduler) -> impl std::marker::Send { value }
fn blocking_Scheduler_is_Sync(value: leasehold::blocking::Scheduler) -> impl std::marker::Sync { value }
fn blocking_Scheduler_is_Unpin(value: leasehold::blocking::Scheduler) -> impl std::marker::Unpin { value }
fn blocking_Scheduler_is_Debug(value: leasehold::blocking::Scheduler) -> impl std::fmt::Debug { value }
fn blocking_Scheduler_is_Clone(value: leasehold::blocking::Scheduler) -> impl std::clone::Clone { value }
fn blocking_Semaphore_anonymous(this: leasehold::blocking::Semaphore) -> (leasehold::blocking::Semaphore,) { let exact = (<leasehold::blocking::Semaphore>::anonymous(this),); exact }
fn blocking_Semaphore_request_stop<'this>(this: &'this leasehold::blocking::Semaphore, seen: &leasehold::SeenHold, reason: &str) -> (std::result::Result<leasehold::StopOutcome, leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::request_stop(this, seen, reason),); exact }
fn blocking_Semaphore_try_run<'this, T>(this: &'this leasehold::blocking::Semaphore, work: impl std::ops::FnOnce(leasehold::blocking::Held) -> T) -> (std::result::Result<std::result::Result<leasehold::Done<T>, leasehold::Busy>, leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::try_run::<T>(this, work),); exact }
fn blocking_Semaphore_run_within<'this, T>(this: &'this leasehold::blocking::Semaphore, within: std::time::Duration, work: impl std::ops::FnOnce(leasehold::blocking::Held) -> T) -> (std::result::Result<std::result::Result<leasehold::Done<T>, leasehold::Busy>, leasehold::Error>,) { let exact = (<leasehold::blocking::Semaphore>::run_within::<T>(this, within, work),); exact }
use leasehold::fred as _;
use leasehold::leasehold_fencing as _;
}
pub mod v0_4_0 {
pub const FEATURES: &[&str] = &["leasehold-fencing/default", "leasehold-fencing/http", "leasehold-fencing/issue", "leasehold-fencing/mysql", "leasehold-fencing/object-store", "leasehold-fencing/postgres", "leasehold-fencing/redis", "leasehold-fencing/serde", "leasehold-fencing/sqlite", "leasehold-fencing/tracing", "leasehold/blocking", "leasehold/default", "leasehold/memory", "leasehold/metrics", "leasehold/schedule", "leasehold/serde", "leasehold/tls", "leasehold/tls-aws-lc", "leasehold/tls-ring", "leasehold/unix-sockets"];
fn AllLocks_max_wait<'this>(this: &'this leasehold::AllLocks, limit: std::time::Duration) -> (leasehold::AllLocks,) { let exact = (<leasehold::AllLocks>::max_wait(this, limit),); exact }
fn AllLocks_no_wait<'this>(this: &'this leasehold::AllLocks) -> (leasehold::AllLocks,) { let exact = (<leasehold::AllLocks>::no_wait(this),); exact }
fn Done_is_stopped<'this, T>(this: &'this leasehold::Done<T>) -> (bool,) { let exact = (<leasehold::Done<T>>::is_stopped(this),); exact }
fn Election_max_wait<'this>(this: &'this leasehold::Election, limit: std::time::Duration) -> (leasehold::Election,) { let exact = (<leasehold::Election>::max_wait(this, limit),); exact }
fn Election_no_wait<'this>(this: &'this leasehold::Election) -> (leasehold::Election,) { let exact = (<leasehold::Election>::no_wait(this),); exact }
fn Error_busy<'this>(this: &'this leasehold::Error) -> (std::option::Option<&'this leasehold::Busy>,) { let exact = (<leasehold::Error>::busy(this),); exact }
fn ErrorKind_16() -> leasehold::ErrorKind { leasehold::ErrorKind::Busy }
fn ErrorKind_17() -> leasehold::ErrorKind { leasehold::ErrorKind::Paused }
fn HoldOptions_max_wait<'this, This>(this: &'this This, limit: std::time::Duration) -> (This,) where This: leasehold::HoldOptions { let exact = (<This as leasehold::HoldOptions>::max_wait(this, limit),); exact }
fn HoldOptions_no_wait<'this, This>(this: &'this This) -> (This,) where This: leasehold::HoldOptions { let exact = (<This as leasehold::HoldOptions>::no_wait(this),); exact }
fn JobStatus_is_overdue_after<'this>(this: &'this leasehold::JobStatus, delay: std::time::Duration) -> (bool,) { let exact = (<leasehold::JobStatus>::is_overdue_after(this, delay),); exact }
fn JobStatus_is_retry_due<'this>(this: &'this leasehold::JobStatus) -> (bool,) { let exact = (<leasehold::JobStatus>::is_retry_due(this),); exact }
fn JobStatus_lost_runs<'this>(this: &'this leasehold::JobStatus) -> (u64,) { let exact = (<leasehold::JobStatus>::lost_runs(this),); exact }
fn JobStatus_created_at<'this>(this: &'this leasehold::JobStatus) -> (std::option::Option<std::time::SystemTime>,) { let exact = (<leasehold::JobStatus>::created_at(this),); exact }
fn JobStatus_pause<'this>(this: &'this leasehold::JobStatus) -> (std::option::Option<&'this leasehold::Pause>,) { let exact = (<leasehold::JobStatus>::pause(this),); exact }
fn JobStatus_conflicting_schedule<'this>(this: &'this leasehold::JobStatus) -> (std::option::Option<(&'this str, &'this str)>,) { let exact = (<leasehold::JobStatus>::conflicting_schedule(this),); exact }
fn Lock_pause_job<'this>(this: &'this leasehold::Lock, reason: &str, duration: std::option::Option<std::time::Duration>) -> impl std::future::Future<Output = std::result::Result<(), leasehold::Error>> + Send { <leasehold::Lock>::pause_job(this, reason, duration) }
fn Lock_resume_job<'this>(this: &'this leasehold::Lock) -> impl std::future::Future<Output = std::result::Result<bool, leasehold::Error>> + Send { <leasehold::Lock>::resume_job(this) }
fn Lock_max_wait<'this>(this: &'this leasehold::Lock, limit: std::time::Duration) -> (leasehold::Lock,) { let exact = (<leasehold::Lock>::max_wait(this, limit),); exact }
fn Lock_no_wait<'this>(this: &'this leasehold::Lock) -> (leasehold::Lock,) { let exact = (<leasehold::Lock>::no_wait(this),); exact }
fn NumberedPermits_max_wait<'this>(this: &'this leasehold::NumberedPermits, limit: std::time::Duration) -> (leasehold::NumberedPermits,) { let exact = (<leasehold::NumberedPermits>::max_wait(this, limit),); exact }
fn NumberedPermits_no_wait<'this>(this: &'this leasehold::NumberedPermits) -> (leasehold::NumberedPermits,) { let exact = (<leasehold::NumberedPermits>::no_wait(this),); exact }
fn Outcome_into_result(this: leasehold::Outcome) -> (std::result::Result<(), leasehold::Error>,) { let exact = (<leasehold::Outcome>::into_result(this),); exact }
use leasehold::Pause as _;
fn Pause(value: leasehold::Pause) -> leasehold::Pause { value }
fn Pause_since<'this>(this: &'this leasehold::Pause) -> (std::time::SystemTime,) { let exact = (<leasehold::Pause>::since(this),); exact }
fn Pause_until<'this>(this: &'this leasehold::Pause) -> (std::option::Option<std::time::SystemTime>,) { let exact = (<leasehold::Pause>::until(this),); exact }
fn Pause_reason<'this>(this: &'this leasehold::Pause) -> (&'this str,) { let exact = (<leasehold::Pause>::reason(this),); exact }
fn Pause_is_Send(value: leasehold::Pause) -> impl std::marker::Send { value }
fn Pause_is_Sync(value: leasehold::Pause) -> impl std::marker::Sync { value }
fn Pause_is_Unpin(value: leasehold::Pause) -> impl std::marker::Unpin { value }
fn Pause_is_UnwindSafe(value: leasehold::Pause) -> impl std::panic::UnwindSafe { value }
fn Pause_is_RefUnwindSafe(value: leasehold::Pause) -> impl std::panic::RefUnwindSafe { value }
fn Pause_is_Debug(value: leasehold::Pause) -> impl std::fmt::Debug { value }
fn Pause_is_Clone(value: leasehold::Pause) -> impl std::clone::Clone { value }
fn Pause_is_PartialEq(value: leasehold::Pause) -> impl std::cmp::PartialEq { value }
fn Pause_is_Eq(value: leasehold::Pause) -> impl std::cmp::Eq { value }
fn Pause_is_Display(value: leasehold::Pause) -> impl std::fmt::Display { value }
fn RwLock_max_wait<'this>(this: &'this leasehold::RwLock, limit: std::time::Duration) -> (leasehold::RwLock,) { let exact = (<leasehold::RwLock>::max_wait(this, limit),); exact }
fn RwLock_no_wait<'this>(this: &'this leasehold::RwLock) -> (leasehold::RwLock,) { let exact = (<leasehold::RwLock>::no_wait(this),); exact }
fn Scheduler_keep_retrying(this: leasehold::Scheduler) -> (leasehold::Scheduler,) { let exact = (<leasehold::Scheduler>::keep_retrying(this),); exact }
fn Scheduler_flush<'this>(this: &'this mut leasehold::Scheduler) -> impl std::future::Future<Output = std::result::Result<(), leasehold::Error>> + Send { <leasehold::Scheduler>::flush(this) }
fn Semaphore_max_wait<'this>(this: &'this leasehold::Semaphore, limit: std::time::Duration) -> (leasehold::Semaphore,) { let exact = (<leasehold::Semaphore>::max_wait(this, limit),); exact }
fn Semaphore_no_wait<'this>(this: &'this leasehold::Semaphore) -> (leasehold::Semaphore,) { let exact = (<leasehold::Semaphore>::no_wait(this),); exact }
fn blocking_AllLocks_max_wait<'this>(this: &'this leasehold::blocking::AllLocks, limit: std::time::Duration) -> (leasehold::blocking::AllLocks,) { let exact = (<leasehold::blocking::AllLocks>::max_wait(this, limit),); exact }
fn blocking_AllLocks_no_wait<'this>(this: &'this leasehold::blocking::AllLocks) -> (leasehold::blocking::AllLocks,) { let exact = (<leasehold::blocking::AllLocks>::no_wait(this),); exact }
fn blocking_Election_max_wait<'this>(this: &'this leasehold::blocking::Election, limit: std::time::Duration) -> (leasehold::blocking::Election,) { let exact = (<leasehold::blocking::Election>::max_wait(this, limit),); exact }
fn blocking_Election_no_wait<'this>(this: &'this leasehold::blocking::Election) -> (leasehold::blocking::Election,) { let exact = (<leasehold::blocking::Election>::no_wait(this),); exact }
fn blocking_Lock_pause_job<'this>(this: &'this leasehold::blocking::Lock, reason: &str, duration: std::option::Option<std::time::Duration>) -> (std::result::Result<(), leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::pause_job(this, reason, duration),); exact }
fn blocking_Lock_resume_job<'this>(this: &'this leasehold::blocking::Lock) -> (std::result::Result<bool, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::resume_job(this),); exact }
fn blocking_Lock_max_wait<'this>(this: &'this leasehold::blocking::Lock, limit: std::time::Duration) -> (leasehold::blocking::Lock,) { let exact = (<leasehold::blocking::Lock>::max_wait(this, limit),); exact }
fn blocking_Lock_no_wait<'this>(this: &'this leasehold::blocking::Lock) -> (leasehold::blocking::Lock,) { let exact = (<leasehold::blocking::Lock>::no_wait(this),); exact }
fn blocking_NumberedPermits_max_wait<'this>(this: &'this leasehold::blocking::NumberedPermits, limit: std::time::Duration) -> (leasehold::blocking::NumberedPermits,) { let exact = (<leasehold::blocking::NumberedPermits>::max_wait(this, limit),); exact }
fn blocking_NumberedPermits_no_wait<'this>(this: &'this leasehold::blocking::NumberedPermits) -> (leasehold::blocking::NumberedPermits,) { let exact = (<leasehold::blocking::NumberedPermits>::no_wait(this),); exact }
fn blocking_RwLock_max_wait<'this>(this: &'this leasehold::blocking::RwLock, limit: std::time::Duration) -> (leasehold::blocking::RwLock,) { let exact = (<leasehold::blocking::RwLock>::max_wait(this, limit),); exact }
fn blocking_RwLock_no_wait<'this>(this: &'this leasehold::blocking::RwLock) -> (leasehold::blocking::RwLock,) { let exact = (<leasehold::blocking::RwLock>::no_wait(this),); exact }
fn blocking_Semaphore_max_wait<'this>(this: &'this leasehold::blocking::Semaphore, limit: std::time::Duration) -> (leasehold::blocking::Semaphore,) { let exact = (<leasehold::blocking::Semaphore>::max_wait(this, limit),); exact }
fn blocking_Semaphore_no_wait<'this>(this: &'this leasehold::blocking::Semaphore) -> (leasehold::blocking::Semaphore,) { let exact = (<leasehold::blocking::Semaphore>::no_wait(this),); exact }
use leasehold::connection as _;
use leasehold::connection::Ack as _;
fn connection_Ack(value: leasehold::connection::Ack) -> leasehold::Ack { value }
use leasehold::connection::AnyClient as _;
fn connection_AnyClient(value: leasehold::connection::AnyClient) -> leasehold::AnyClient { value }
use leasehold::connection::ConnectionInfo as _;
fn connection_ConnectionInfo(value: leasehold::connection::ConnectionInfo) -> leasehold::ConnectionInfo { value }
use leasehold::connection::Credentials as _;
fn connection_Credentials(value: leasehold::connection::Credentials) -> leasehold::Credentials { value }
use leasehold::connection::Health as _;
fn connection_Health(value: leasehold::connection::Health) -> leasehold::Health { value }
use leasehold::connection::QuorumClient as _;
fn connection_QuorumClient(value: leasehold::connection::QuorumClient) -> leasehold::QuorumClient { value }
use leasehold::connection::Topology as _;
fn connection_Topology(value: leasehold::connection::Topology) -> leasehold::Topology { value }
use leasehold::election as _;
use leasehold::election::Election as _;
fn election_Election(value: leasehold::election::Election) -> leasehold::Election { value }
use leasehold::election::Leader as _;
fn election_Leader(value: leasehold::election::Leader) -> leasehold::Leader { value }
use leasehold::election::Leadership as _;
fn election_Leadership(value: leasehold::election::Leadership) -> leasehold::Leadership { value }
use leasehold::errors as _;
use leasehold::errors::LostReason as _;
fn errors_LostReason(value: leasehold::errors::LostReason) -> leasehold::LostReason { value }
use leasehold::errors::Phase as _;
fn errors_Phase(value: leasehold::errors::Phase) -> leasehold::Phase { value }
use leasehold::errors::Refused as _;
fn errors_Refused(value: leasehold::errors::Refused) -> leasehold::Refused { value }
use leasehold::holds as _;
use leasehold::holds::Attempt as _;
fn holds_Attempt(value: leasehold::holds::Attempt) -> leasehold::Attempt { value }
use leasehold::holds::HandOff as _;
fn holds_HandOff(value: leasehold::holds::HandOff) -> leasehold::HandOff { value }
use leasehold::holds::HoldState as _;
fn holds_HoldState(value: leasehold::holds::HoldState) -> leasehold::HoldState { value }
use leasehold::holds::Owner as _;
fn holds_Owner(value: leasehold::holds::Owner) -> leasehold::Owner { value }
use leasehold::holds::States as _;
fn holds_States(value: leasehold::holds::States) -> leasehold::States { value }
use leasehold::inspection as _;
use leasehold::inspection::ClientHolder as _;
fn inspection_ClientHolder(value: leasehold::inspection::ClientHolder) -> leasehold::ClientHolder { value }
use leasehold::inspection::Contents as _;
fn inspection_Contents(value: leasehold::inspection::Contents) -> leasehold::Contents { value }
use leasehold::inspection::Evicted as _;
fn inspection_Evicted(value: leasehold::inspection::Evicted) -> leasehold::Evicted { value }
use leasehold::inspection::FoundKey as _;
fn inspection_FoundKey(value: leasehold::inspection::FoundKey) -> leasehold::FoundKey { value }
use leasehold::inspection::Holder as _;
fn inspection_Holder(value: leasehold::inspection::Holder) -> leasehold::Holder { value }
use leasehold::inspection::Inspection as _;
fn inspection_Inspection(value: leasehold::inspection::Inspection) -> leasehold::Inspection { value }
use leasehold::inspection::Kind as _;
fn inspection_Kind(value: leasehold::inspection::Kind) -> leasehold::Kind { value }
use leasehold::inspection::Listing as _;
fn inspection_Listing<T>(value: leasehold::inspection::Listing<T>) -> leasehold::Listing<T> { value }
use leasehold::inspection::Remaining as _;
fn inspection_Remaining(value: leasehold::inspection::Remaining) -> leasehold::Remaining { value }
use leasehold::inspection::Scan as _;
fn inspection_Scan(value: leasehold::inspection::Scan) -> leasehold::Scan { value }
use leasehold::inspection::Seen as _;
fn inspection_Seen(value: leasehold::inspection::Seen) -> leasehold::Seen { value }
use leasehold::inspection::SeenForeign as _;
fn inspection_SeenForeign(value: leasehold::inspection::SeenForeign) -> leasehold::SeenForeign { value }
use leasehold::inspection::SeenHold as _;
fn inspection_SeenHold(value: leasehold::inspection::SeenHold) -> leasehold::SeenHold { value }
use leasehold::inspection::SeenRedisson as _;
fn inspection_SeenRedisson(value: leasehold::inspection::SeenRedisson) -> leasehold::SeenRedisson { value }
use leasehold::inspection::SeenShares as _;
fn inspection_SeenShares(value: leasehold::inspection::SeenShares) -> leasehold::SeenShares { value }
use leasehold::inspection::SeenWaiter as _;
fn inspection_SeenWaiter(value: leasehold::inspection::SeenWaiter) -> leasehold::SeenWaiter { value }
use leasehold::inspection::StopOutcome as _;
fn inspection_StopOutcome(value: leasehold::inspection::StopOutcome) -> leasehold::StopOutcome { value }
use leasehold::inspection::Watch as _;
fn inspection_Watch<T>(value: leasehold::inspection::Watch<T>) -> leasehold::Watch<T> { value }
use leasehold::jobs as _;
use leasehold::jobs::FailedAttempt as _;
fn jobs_FailedAttempt(value: leasehold::jobs::FailedAttempt) -> leasehold::FailedAttempt { value }
use leasehold::jobs::JobStatus as _;
fn jobs_JobStatus(value: leasehold::jobs::JobStatus) -> leasehold::JobStatus { value }
use leasehold::jobs::Missed as _;
fn jobs_Missed(value: leasehold::jobs::Missed) -> leasehold::Missed { value }
use leasehold::jobs::Once as _;
fn jobs_Once<T, E>(value: leasehold::jobs::Once<T, E>) -> leasehold::Once<T, E> { value }
use leasehold::jobs::OpenSlot as _;
fn jobs_OpenSlot(value: leasehold::jobs::OpenSlot) -> leasehold::OpenSlot { value }
use leasehold::jobs::Pause as _;
fn jobs_Pause(value: leasehold::jobs::Pause) -> leasehold::Pause { value }
use leasehold::jobs::Ran as _;
fn jobs_Ran<T>(value: leasehold::jobs::Ran<T>) -> leasehold::Ran<T> { value }
use leasehold::jobs::Schedule as _;
fn jobs_Schedule(value: leasehold::jobs::Schedule) -> leasehold::Schedule { value }
use leasehold::jobs::Scheduler as _;
fn jobs_Scheduler(value: leasehold::jobs::Scheduler) -> leasehold::Scheduler { value }
use leasehold::jobs::Slot as _;
fn jobs_Slot(value: leasehold::jobs::Slot) -> leasehold::Slot { value }
use leasehold::jobs::SlotAttempt as _;
fn jobs_SlotAttempt(value: leasehold::jobs::SlotAttempt) -> leasehold::SlotAttempt { value }
use leasehold::jobs::SlotRun as _;
fn jobs_SlotRun(value: leasehold::jobs::SlotRun) -> leasehold::SlotRun { value }
use leasehold::jobs::SlotState as _;
fn jobs_SlotState(value: leasehold::jobs::SlotState) -> leasehold::SlotState { value }
use leasehold::jobs::Start as _;
fn jobs_Start(value: leasehold::jobs::Start) -> leasehold::Start { value }
use leasehold::jobs::Success as _;
fn jobs_Success(value: leasehold::jobs::Success) -> leasehold::Success { value }
use leasehold::locks as _;
use leasehold::locks::AllAttempt as _;
fn locks_AllAttempt(value: leasehold::locks::AllAttempt) -> leasehold::AllAttempt { value }
use leasehold::locks::AllGuard as _;
fn locks_AllGuard(value: leasehold::locks::AllGuard) -> leasehold::AllGuard { value }
use leasehold::locks::AllHeld as _;
fn locks_AllHeld(value: leasehold::locks::AllHeld) -> leasehold::AllHeld { value }
use leasehold::locks::AllLocks as _;
fn locks_AllLocks(value: leasehold::locks::AllLocks) -> leasehold::AllLocks { value }
use leasehold::locks::Barrier as _;
fn locks_Barrier(value: leasehold::locks::Barrier) -> leasehold::Barrier { value }
use leasehold::locks::HoldOptions as _;
fn locks_HoldOptions(value: impl leasehold::locks::HoldOptions) -> impl leasehold::HoldOptions { value }
use leasehold::locks::Latch as _;
fn locks_Latch(value: leasehold::locks::Latch) -> leasehold::Latch { value }
use leasehold::locks::NumberedPermits as _;
fn locks_NumberedPermits(value: leasehold::locks::NumberedPermits) -> leasehold::NumberedPermits { value }
use leasehold::locks::Permit as _;
fn locks_Permit(value: leasehold::locks::Permit) -> leasehold::Permit { value }
use leasehold::locks::RwLock as _;
fn locks_RwLock(value: leasehold::locks::RwLock) -> leasehold::RwLock { value }
use leasehold::locks::Semaphore as _;
fn locks_Semaphore(value: leasehold::locks::Semaphore) -> leasehold::Semaphore { value }
}
pub mod v0_5_0 {
pub const FEATURES: &[&str] = &["leasehold-fencing/default", "leasehold-fencing/http", "leasehold-fencing/issue", "leasehold-fencing/mysql", "leasehold-fencing/object-store", "leasehold-fencing/postgres", "leasehold-fencing/redis", "leasehold-fencing/serde", "leasehold-fencing/sqlite", "leasehold-fencing/tracing", "leasehold/blocking", "leasehold/default", "leasehold/memory", "leasehold/metrics", "leasehold/schedule", "leasehold/serde", "leasehold/tls", "leasehold/tls-aws-lc", "leasehold/tls-ring", "leasehold/unix-sockets"];
fn fencing_FenceError_from_sql<E>(error: E, tokens: impl std::convert::AsRef<[leasehold_fencing::Token]>) -> (leasehold_fencing::FenceError<E>,) where E: std::error::Error { let exact = (<leasehold_fencing::FenceError<E>>::from_sql(error, tokens),); exact }
fn fencing_FencedObject_delete<'this>(this: &'this mut leasehold_fencing::FencedObject) -> impl std::future::Future<Output = std::result::Result<(), leasehold_fencing::FenceError<object_store::Error>>> + Send { <leasehold_fencing::FencedObject>::delete(this) }
fn fencing_SqlFence_begin_all<'this, DB>(this: &'this leasehold_fencing::SqlFence<DB>, pool: &sqlx::Pool<DB>, tokens: impl std::convert::AsRef<[leasehold_fencing::Token]>) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::FencedTx<DB>, leasehold_fencing::FenceError<sqlx::Error>>> where DB: leasehold_fencing::Dialect { <leasehold_fencing::SqlFence<DB>>::begin_all(this, pool, tokens) }
fn fencing_SqlFence_begin_all_is_Send<'this, DB>(this: &'this leasehold_fencing::SqlFence<DB>, pool: &sqlx::Pool<DB>, tokens: impl std::convert::AsRef<[leasehold_fencing::Token]> + Send) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::FencedTx<DB>, leasehold_fencing::FenceError<sqlx::Error>>> + Send where DB: leasehold_fencing::Dialect, DB: Send { <leasehold_fencing::SqlFence<DB>>::begin_all(this, pool, tokens) }
fn fencing_SqlFence_check<'this, DB>(this: &'this leasehold_fencing::SqlFence<DB>, tx: &mut sqlx::Transaction<'_, DB>, tokens: impl std::convert::AsRef<[leasehold_fencing::Token]>) -> impl std::future::Future<Output = std::result::Result<(), leasehold_fencing::FenceError<sqlx::Error>>> where DB: leasehold_fencing::Dialect { <leasehold_fencing::SqlFence<DB>>::check(this, tx, tokens) }
fn fencing_SqlFence_check_is_Send<'this, DB>(this: &'this leasehold_fencing::SqlFence<DB>, tx: &mut sqlx::Transaction<'_, DB>, tokens: impl std::convert::AsRef<[leasehold_fencing::Token]> + Send) -> impl std::future::Future<Output = std::result::Result<(), leasehold_fencing::FenceError<sqlx::Error>>> + Send where DB: leasehold_fencing::Dialect, DB: Send { <leasehold_fencing::SqlFence<DB>>::check(this, tx, tokens) }
fn fencing_SqlFence_migrate_strict<'this, DB>(this: &'this leasehold_fencing::SqlFence<DB>, pool: &sqlx::Pool<DB>) -> impl std::future::Future<Output = std::result::Result<(), sqlx::Error>> where DB: leasehold_fencing::Dialect { <leasehold_fencing::SqlFence<DB>>::migrate_strict(this, pool) }
fn fencing_SqlFence_migrate_strict_is_Send<'this, DB>(this: &'this leasehold_fencing::SqlFence<DB>, pool: &sqlx::Pool<DB>) -> impl std::future::Future<Output = std::result::Result<(), sqlx::Error>> + Send where DB: leasehold_fencing::Dialect { <leasehold_fencing::SqlFence<DB>>::migrate_strict(this, pool) }
fn fencing_SqlFence_prune_whole_table<'this, DB>(this: &'this leasehold_fencing::SqlFence<DB>, pool: &sqlx::Pool<DB>, age: std::time::Duration) -> impl std::future::Future<Output = std::result::Result<u64, sqlx::Error>> where DB: leasehold_fencing::Dialect { <leasehold_fencing::SqlFence<DB>>::prune_whole_table(this, pool, age) }
fn fencing_SqlFence_prune_whole_table_is_Send<'this, DB>(this: &'this leasehold_fencing::SqlFence<DB>, pool: &sqlx::Pool<DB>, age: std::time::Duration) -> impl std::future::Future<Output = std::result::Result<u64, sqlx::Error>> + Send where DB: leasehold_fencing::Dialect { <leasehold_fencing::SqlFence<DB>>::prune_whole_table(this, pool, age) }
fn fencing_SqlFence_never_prune<DB>(this: leasehold_fencing::SqlFence<DB>, resources: impl std::iter::IntoIterator<Item = impl std::convert::Into<std::string::String>>) -> (leasehold_fencing::SqlFence<DB>,) where DB: leasehold_fencing::Dialect { let exact = (<leasehold_fencing::SqlFence<DB>>::never_prune(this, resources),); exact }
fn fencing_Token_is_FromIterator(value: leasehold_fencing::Tokens) -> impl std::iter::FromIterator<leasehold_fencing::Token> { value }
fn fencing_Token_is_AsRef(value: leasehold_fencing::Token) -> impl std::convert::AsRef<[leasehold_fencing::Token]> { value }
use leasehold_fencing::Tokens as _;
fn fencing_Tokens(value: leasehold_fencing::Tokens) -> leasehold_fencing::Tokens { value }
fn fencing_Tokens_is_Send(value: leasehold_fencing::Tokens) -> impl std::marker::Send { value }
fn fencing_Tokens_is_Sync(value: leasehold_fencing::Tokens) -> impl std::marker::Sync { value }
fn fencing_Tokens_is_Unpin(value: leasehold_fencing::Tokens) -> impl std::marker::Unpin { value }
fn fencing_Tokens_is_UnwindSafe(value: leasehold_fencing::Tokens) -> impl std::panic::UnwindSafe { value }
fn fencing_Tokens_is_RefUnwindSafe(value: leasehold_fencing::Tokens) -> impl std::panic::RefUnwindSafe { value }
fn fencing_Tokens_is_Debug(value: leasehold_fencing::Tokens) -> impl std::fmt::Debug { value }
fn fencing_Tokens_is_Clone(value: leasehold_fencing::Tokens) -> impl std::clone::Clone { value }
fn fencing_Tokens_is_PartialEq(value: leasehold_fencing::Tokens) -> impl std::cmp::PartialEq { value }
fn fencing_Tokens_is_Eq(value: leasehold_fencing::Tokens) -> impl std::cmp::Eq { value }
fn fencing_Tokens_is_Hash(value: leasehold_fencing::Tokens) -> impl std::hash::Hash { value }
fn fencing_Tokens_is_Deref(value: leasehold_fencing::Tokens) -> impl std::ops::Deref<Target = [leasehold_fencing::Token]> { value }
fn fencing_Tokens_is_AsRef(value: leasehold_fencing::Tokens) -> impl std::convert::AsRef<[leasehold_fencing::Token]> { value }
fn fencing_Tokens_is_Display(value: leasehold_fencing::Tokens) -> impl std::fmt::Display { value }
fn fencing_Tokens_is_FromStr(value: leasehold_fencing::Tokens) -> impl std::str::FromStr<Err = leasehold_fencing::MalformedToken> { value }
use leasehold_fencing::claim_or_repair as _;
fn fencing_claim_or_repair<R, C, E>(issuer: &R, token: leasehold_fencing::Token, claim: impl std::ops::AsyncFnOnce(leasehold_fencing::Token) -> std::result::Result<C, leasehold_fencing::FenceError<E>> + std::clone::Clone) -> impl std::future::Future<Output = std::result::Result<(leasehold_fencing::Token, C), leasehold_fencing::RepairError<E, R::Error>>> where R: leasehold_fencing::Reissue { leasehold_fencing::claim_or_repair::<R, C, E>(issuer, token, claim) }
use leasehold_fencing::migration as _;
use leasehold_fencing::migration::mysql as _;
fn fencing_migration_mysql(database: std::option::Option<&str>) -> (std::vec::Vec<std::string::String>,) { let exact = (leasehold_fencing::migration::mysql(database),); exact }
use leasehold_fencing::migration::postgres as _;
fn fencing_migration_postgres(schema: std::option::Option<&str>) -> (std::vec::Vec<std::string::String>,) { let exact = (leasehold_fencing::migration::postgres(schema),); exact }
use leasehold_fencing::migration::sqlite as _;
fn fencing_migration_sqlite(database: std::option::Option<&str>) -> (std::vec::Vec<std::string::String>,) { let exact = (leasehold_fencing::migration::sqlite(database),); exact }
fn AllGuard_run_spawned<F, W>(this: leasehold::AllGuard, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> where F: std::ops::FnOnce(leasehold::AllHeld) -> W + std::marker::Send + 'static, W: std::future::Future<Output: std::marker::Send + 'static> + std::marker::Send + 'static { <leasehold::AllGuard>::run_spawned::<F, W>(this, work) }
fn AllGuard_run_spawned_is_Send<F, W>(this: leasehold::AllGuard, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> + Send where F: std::ops::FnOnce(leasehold::AllHeld) -> W + std::marker::Send + 'static, W: std::future::Future<Output: std::marker::Send + 'static> + std::marker::Send + 'static { <leasehold::AllGuard>::run_spawned::<F, W>(this, work) }
fn AllHeld_tokens<'this>(this: &'this leasehold::AllHeld) -> (leasehold_fencing::Tokens,) { let exact = (<leasehold::AllHeld>::tokens(this),); exact }
fn AllHeld_ended<'this>(this: &'this leasehold::AllHeld) -> impl std::future::Future<Output = leasehold::HoldEnd> + Send { <leasehold::AllHeld>::ended(this) }
fn AllLocks_run_spawned<'this, F, W>(this: &'this leasehold::AllLocks, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> where F: std::ops::FnOnce(leasehold::AllHeld) -> W + std::marker::Send + 'static, W: std::future::Future<Output: std::marker::Send + 'static> + std::marker::Send + 'static { <leasehold::AllLocks>::run_spawned::<F, W>(this, work) }
fn AllLocks_run_spawned_is_Send<'this, F, W>(this: &'this leasehold::AllLocks, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> + Send where F: std::ops::FnOnce(leasehold::AllHeld) -> W + std::marker::Send + 'static, W: std::future::Future<Output: std::marker::Send + 'static> + std::marker::Send + 'static { <leasehold::AllLocks>::run_spawned::<F, W>(this, work) }
fn Busy_lock<'this>(this: &'this leasehold::Busy) -> (&'this str,) { let exact = (<leasehold::Busy>::lock(this),); exact }
fn ConnectionInfo_to_fred_node_config<'this>(this: &'this leasehold::ConnectionInfo) -> (std::result::Result<fred::types::config::Config, leasehold::Error>,) { let exact = (<leasehold::ConnectionInfo>::to_fred_node_config(this),); exact }
fn Guard_run_spawned<F, W>(this: leasehold::Guard, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> where F: std::ops::FnOnce(leasehold::Held) -> W + std::marker::Send + 'static, W: std::future::Future<Output: std::marker::Send + 'static> + std::marker::Send + 'static { <leasehold::Guard>::run_spawned::<F, W>(this, work) }
fn Guard_run_spawned_is_Send<F, W>(this: leasehold::Guard, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> + Send where F: std::ops::FnOnce(leasehold::Held) -> W + std::marker::Send + 'static, W: std::future::Future<Output: std::marker::Send + 'static> + std::marker::Send + 'static { <leasehold::Guard>::run_spawned::<F, W>(this, work) }
fn Held_ended<'this>(this: &'this leasehold::Held) -> impl std::future::Future<Output = leasehold::HoldEnd> + Send { <leasehold::Held>::ended(this) }
use leasehold::HoldEnd as _;
fn HoldEnd(value: leasehold::HoldEnd) -> leasehold::HoldEnd { value }
fn HoldEnd_2() -> leasehold::HoldEnd { leasehold::HoldEnd::Released }
fn HoldEnd_3() -> leasehold::HoldEnd { leasehold::HoldEnd::HandedOff }
fn HoldEnd_4(value: leasehold::HoldEnd) -> (leasehold::LostReason,) { let leasehold::HoldEnd::Lost { 0: field, .. } = value else { loop {} }; let exact = (field,); exact }
fn HoldEnd_5(field0: leasehold::LostReason) -> leasehold::HoldEnd { leasehold::HoldEnd::Lost(field0) }
fn HoldEnd_is_Send(value: leasehold::HoldEnd) -> impl std::marker::Send { value }
fn HoldEnd_is_Sync(value: leasehold::HoldEnd) -> impl std::marker::Sync { value }
fn HoldEnd_is_Unpin(value: leasehold::HoldEnd) -> impl std::marker::Unpin { value }
fn HoldEnd_is_UnwindSafe(value: leasehold::HoldEnd) -> impl std::panic::UnwindSafe { value }
fn HoldEnd_is_RefUnwindSafe(value: leasehold::HoldEnd) -> impl std::panic::RefUnwindSafe { value }
fn HoldEnd_is_Debug(value: leasehold::HoldEnd) -> impl std::fmt::Debug { value }
fn HoldEnd_is_Clone(value: leasehold::HoldEnd) -> impl std::clone::Clone { value }
fn HoldEnd_is_Copy(value: leasehold::HoldEnd) -> impl std::marker::Copy { value }
fn HoldEnd_is_PartialEq(value: leasehold::HoldEnd) -> impl std::cmp::PartialEq { value }
fn HoldEnd_is_Eq(value: leasehold::HoldEnd) -> impl std::cmp::Eq { value }
fn HoldEnd_is_Hash(value: leasehold::HoldEnd) -> impl std::hash::Hash { value }
fn HoldEnd_is_Display(value: leasehold::HoldEnd) -> impl std::fmt::Display { value }
fn JobStatus_last_pause<'this>(this: &'this leasehold::JobStatus) -> (std::option::Option<&'this leasehold::Pause>,) { let exact = (<leasehold::JobStatus>::last_pause(this),); exact }
fn Lock_run_spawned<'this, F, W>(this: &'this leasehold::Lock, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> where F: std::ops::FnOnce(leasehold::Held) -> W + std::marker::Send + 'static, W: std::future::Future<Output: std::marker::Send + 'static> + std::marker::Send + 'static { <leasehold::Lock>::run_spawned::<F, W>(this, work) }
fn Lock_run_spawned_is_Send<'this, F, W>(this: &'this leasehold::Lock, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> + Send where F: std::ops::FnOnce(leasehold::Held) -> W + std::marker::Send + 'static, W: std::future::Future<Output: std::marker::Send + 'static> + std::marker::Send + 'static { <leasehold::Lock>::run_spawned::<F, W>(this, work) }
fn NumberedPermits_run_spawned<'this, F, W>(this: &'this leasehold::NumberedPermits, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> where F: std::ops::FnOnce(u32, leasehold::Held) -> W + std::marker::Send + 'static, W: std::future::Future<Output: std::marker::Send + 'static> + std::marker::Send + 'static { <leasehold::NumberedPermits>::run_spawned::<F, W>(this, work) }
fn NumberedPermits_run_spawned_is_Send<'this, F, W>(this: &'this leasehold::NumberedPermits, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> + Send where F: std::ops::FnOnce(u32, leasehold::Held) -> W + std::marker::Send + 'static, W: std::future::Future<Output: std::marker::Send + 'static> + std::marker::Send + 'static { <leasehold::NumberedPermits>::run_spawned::<F, W>(this, work) }
fn Permit_run_spawned<F, W>(this: leasehold::Permit, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> where F: std::ops::FnOnce(u32, leasehold::Held) -> W + std::marker::Send + 'static, W: std::future::Future<Output: std::marker::Send + 'static> + std::marker::Send + 'static { <leasehold::Permit>::run_spawned::<F, W>(this, work) }
fn Permit_run_spawned_is_Send<F, W>(this: leasehold::Permit, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> + Send where F: std::ops::FnOnce(u32, leasehold::Held) -> W + std::marker::Send + 'static, W: std::future::Future<Output: std::marker::Send + 'static> + std::marker::Send + 'static { <leasehold::Permit>::run_spawned::<F, W>(this, work) }
fn Semaphore_run_spawned<'this, F, W>(this: &'this leasehold::Semaphore, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> where F: std::ops::FnOnce(leasehold::Held) -> W + std::marker::Send + 'static, W: std::future::Future<Output: std::marker::Send + 'static> + std::marker::Send + 'static { <leasehold::Semaphore>::run_spawned::<F, W>(this, work) }
fn Semaphore_run_spawned_is_Send<'this, F, W>(this: &'this leasehold::Semaphore, work: F) -> impl std::future::Future<Output = std::result::Result<leasehold::Done<W::Output>, leasehold::Error>> + Send where F: std::ops::FnOnce(leasehold::Held) -> W + std::marker::Send + 'static, W: std::future::Future<Output: std::marker::Send + 'static> + std::marker::Send + 'static { <leasehold::Semaphore>::run_spawned::<F, W>(this, work) }
use leasehold::Tokens as _;
fn Tokens(value: leasehold::Tokens) -> leasehold_fencing::Tokens { value }
fn blocking_AllHeld_tokens<'this>(this: &'this leasehold::blocking::AllHeld) -> (leasehold_fencing::Tokens,) { let exact = (<leasehold::blocking::AllHeld>::tokens(this),); exact }
fn blocking_AllHeld_ended<'this>(this: &'this leasehold::blocking::AllHeld) -> (leasehold::HoldEnd,) { let exact = (<leasehold::blocking::AllHeld>::ended(this),); exact }
fn blocking_Held_ended<'this>(this: &'this leasehold::blocking::Held) -> (leasehold::HoldEnd,) { let exact = (<leasehold::blocking::Held>::ended(this),); exact }
use leasehold::holds::HoldEnd as _;
fn holds_HoldEnd(value: leasehold::holds::HoldEnd) -> leasehold::HoldEnd { value }
}
pub mod v0_6_0 {
pub const FEATURES: &[&str] = &["leasehold-fencing/default", "leasehold-fencing/http", "leasehold-fencing/issue", "leasehold-fencing/mysql", "leasehold-fencing/object-store", "leasehold-fencing/postgres", "leasehold-fencing/redis", "leasehold-fencing/serde", "leasehold-fencing/sqlite", "leasehold-fencing/tracing", "leasehold/blocking", "leasehold/default", "leasehold/memory", "leasehold/metrics", "leasehold/schedule", "leasehold/serde", "leasehold/tls", "leasehold/tls-aws-lc", "leasehold/tls-ring", "leasehold/unix-sockets"];
fn Lock_retry_job<'this>(this: &'this leasehold::Lock, slot: std::option::Option<&leasehold::Slot>) -> impl std::future::Future<Output = std::result::Result<std::option::Option<leasehold::FailedAttempt>, leasehold::Error>> + Send { <leasehold::Lock>::retry_job(this, slot) }
fn blocking_Lock_retry_job<'this>(this: &'this leasehold::blocking::Lock, slot: std::option::Option<&leasehold::Slot>) -> (std::result::Result<std::option::Option<leasehold::FailedAttempt>, leasehold::Error>,) { let exact = (<leasehold::blocking::Lock>::retry_job(this, slot),); exact }
}
pub mod v0_7_0 {
pub const FEATURES: &[&str] = &["leasehold-fencing/default", "leasehold-fencing/http", "leasehold-fencing/issue", "leasehold-fencing/mysql", "leasehold-fencing/object-store", "leasehold-fencing/postgres", "leasehold-fencing/redis", "leasehold-fencing/serde", "leasehold-fencing/sqlite", "leasehold-fencing/tracing", "leasehold/blocking", "leasehold/default", "leasehold/memory", "leasehold/metrics", "leasehold/schedule", "leasehold/serde", "leasehold/tls", "leasehold/tls-aws-lc", "leasehold/tls-ring", "leasehold/unix-sockets"];
fn JobStatus_is_retry_waiting<'this>(this: &'this leasehold::JobStatus) -> (bool,) { let exact = (<leasehold::JobStatus>::is_retry_waiting(this),); exact }
fn OpenSlot_unstarted_attempt<'this>(this: &'this leasehold::OpenSlot) -> (leasehold::SlotAttempt,) { let exact = (<leasehold::OpenSlot>::unstarted_attempt(this),); exact }
}
pub mod v0_8_0 {
pub const FEATURES: &[&str] = &["leasehold-fencing/default", "leasehold-fencing/http", "leasehold-fencing/issue", "leasehold-fencing/mysql", "leasehold-fencing/object-store", "leasehold-fencing/postgres", "leasehold-fencing/redis", "leasehold-fencing/serde", "leasehold-fencing/sqlite", "leasehold-fencing/tracing", "leasehold/blocking", "leasehold/default", "leasehold/memory", "leasehold/metrics", "leasehold/schedule", "leasehold/serde", "leasehold/tls", "leasehold/tls-aws-lc", "leasehold/tls-ring", "leasehold/unix-sockets"];
}
pub mod v0_9_0 {
pub const FEATURES: &[&str] = &["leasehold-fencing/default", "leasehold-fencing/http", "leasehold-fencing/issue", "leasehold-fencing/mysql", "leasehold-fencing/object-store", "leasehold-fencing/postgres", "leasehold-fencing/redis", "leasehold-fencing/serde", "leasehold-fencing/sqlite", "leasehold-fencing/tracing", "leasehold/blocking", "leasehold/default", "leasehold/memory", "leasehold/metrics", "leasehold/schedule", "leasehold/serde", "leasehold/tls", "leasehold/tls-aws-lc", "leasehold/tls-ring", "leasehold/unix-sockets"];
fn fencing_Issuer_connect(config: fred::types::config::Config) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::Issuer, fred::error::Error>> + Send { <leasehold_fencing::Issuer>::connect(config) }
fn fencing_RedisFence_connect(config: fred::types::config::Config, scope: impl std::convert::Into<std::sync::Arc<str>>) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::RedisFence, fred::error::Error>> { <leasehold_fencing::RedisFence>::connect(config, scope) }
fn fencing_RedisFence_connect_is_Send(config: fred::types::config::Config, scope: impl std::convert::Into<std::sync::Arc<str>> + Send) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::RedisFence, fred::error::Error>> + Send { <leasehold_fencing::RedisFence>::connect(config, scope) }
}
pub mod v0_10_0 {
pub const FEATURES: &[&str] = &["leasehold-fencing/default", "leasehold-fencing/http", "leasehold-fencing/issue", "leasehold-fencing/mysql", "leasehold-fencing/object-store", "leasehold-fencing/postgres", "leasehold-fencing/redis", "leasehold-fencing/serde", "leasehold-fencing/sqlite", "leasehold-fencing/tracing", "leasehold/blocking", "leasehold/default", "leasehold/memory", "leasehold/metrics", "leasehold/schedule", "leasehold/serde", "leasehold/tls", "leasehold/tls-aws-lc", "leasehold/tls-ring", "leasehold/unix-sockets"];
use leasehold_fencing::Transport as _;
fn Client_redis_fence<'this>(this: &'this leasehold::Client, scope: impl std::convert::Into<std::sync::Arc<str>>) -> (std::result::Result<leasehold_fencing::RedisFence, leasehold::Error>,) { let exact = (<leasehold::Client>::redis_fence(this, scope),); exact }
}
pub mod v0_11_0 {
pub const FEATURES: &[&str] = &["leasehold-fencing/default", "leasehold-fencing/http", "leasehold-fencing/issue", "leasehold-fencing/mysql", "leasehold-fencing/object-store", "leasehold-fencing/postgres", "leasehold-fencing/redis", "leasehold-fencing/serde", "leasehold-fencing/sqlite", "leasehold-fencing/tracing", "leasehold/blocking", "leasehold/default", "leasehold/memory", "leasehold/metrics", "leasehold/schedule", "leasehold/serde", "leasehold/tls", "leasehold/tls-aws-lc", "leasehold/tls-ring", "leasehold/unix-sockets"];
}
pub mod v0_12_0 {
pub const FEATURES: &[&str] = &["leasehold-fencing/default", "leasehold-fencing/http", "leasehold-fencing/issue", "leasehold-fencing/mysql", "leasehold-fencing/object-store", "leasehold-fencing/postgres", "leasehold-fencing/redis", "leasehold-fencing/serde", "leasehold-fencing/sqlite", "leasehold-fencing/tls", "leasehold-fencing/tls-aws-lc", "leasehold-fencing/tls-ring", "leasehold-fencing/tracing", "leasehold/blocking", "leasehold/default", "leasehold/memory", "leasehold/metrics", "leasehold/schedule", "leasehold/serde", "leasehold/tls", "leasehold/tls-aws-lc", "leasehold/tls-ring", "leasehold/unix-sockets"];
fn fencing_Issuer_connect_url(url: &str) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::Issuer, fred::error::Error>> + Send { <leasehold_fencing::Issuer>::connect_url(url) }
fn fencing_RedisFence_connect_url(url: &str, scope: impl std::convert::Into<std::sync::Arc<str>>) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::RedisFence, fred::error::Error>> { <leasehold_fencing::RedisFence>::connect_url(url, scope) }
fn fencing_RedisFence_connect_url_is_Send(url: &str, scope: impl std::convert::Into<std::sync::Arc<str>> + Send) -> impl std::future::Future<Output = std::result::Result<leasehold_fencing::RedisFence, fred::error::Error>> + Send { <leasehold_fencing::RedisFence>::connect_url(url, scope) }
}
pub mod v0_13_0 {
pub const FEATURES: &[&str] = &["leasehold-fencing/default", "leasehold-fencing/http", "leasehold-fencing/issue", "leasehold-fencing/mysql", "leasehold-fencing/object-store", "leasehold-fencing/postgres", "leasehold-fencing/redis", "leasehold-fencing/serde", "leasehold-fencing/sqlite", "leasehold-fencing/tls", "leasehold-fencing/tls-aws-lc", "leasehold-fencing/tls-ring", "leasehold-fencing/tracing", "leasehold/blocking", "leasehold/default", "leasehold/memory", "leasehold/metrics", "leasehold/schedule", "leasehold/serde", "leasehold/tls", "leasehold/tls-aws-lc", "leasehold/tls-ring", "leasehold/unix-sockets"];
}
pub mod v0_13_1 {
pub const FEATURES: &[&str] = &["leasehold-fencing/default", "leasehold-fencing/http", "leasehold-fencing/issue", "leasehold-fencing/mysql", "leasehold-fencing/object-store", "leasehold-fencing/postgres", "leasehold-fencing/redis", "leasehold-fencing/serde", "leasehold-fencing/sqlite", "leasehold-fencing/tls", "leasehold-fencing/tls-aws-lc", "leasehold-fencing/tls-ring", "leasehold-fencing/tracing", "leasehold/blocking", "leasehold/default", "leasehold/memory", "leasehold/metrics", "leasehold/schedule", "leasehold/serde", "leasehold/tls", "leasehold/tls-aws-lc", "leasehold/tls-ring", "leasehold/unix-sockets"];
fn ClientBuilder_reentrant<C>(this: leasehold::ClientBuilder<C>) -> (leasehold::ClientBuilder<C>,) { let exact = (<leasehold::ClientBuilder<C>>::reentrant(this),); exact }
}
pub mod v0_13_2 {
pub const FEATURES: &[&str] = &["leasehold-fencing/default", "leasehold-fencing/http", "leasehold-fencing/issue", "leasehold-fencing/mysql", "leasehold-fencing/object-store", "leasehold-fencing/postgres", "leasehold-fencing/redis", "leasehold-fencing/serde", "leasehold-fencing/sqlite", "leasehold-fencing/tls", "leasehold-fencing/tls-aws-lc", "leasehold-fencing/tls-ring", "leasehold-fencing/tracing", "leasehold/blocking", "leasehold/default", "leasehold/memory", "leasehold/metrics", "leasehold/schedule", "leasehold/serde", "leasehold/tls", "leasehold/tls-aws-lc", "leasehold/tls-ring", "leasehold/unix-sockets"];
}
pub mod v0_13_3 {
pub const FEATURES: &[&str] = &["leasehold-fencing/default", "leasehold-fencing/http", "leasehold-fencing/issue", "leasehold-fencing/mysql", "leasehold-fencing/object-store", "leasehold-fencing/postgres", "leasehold-fencing/redis", "leasehold-fencing/serde", "leasehold-fencing/sqlite", "leasehold-fencing/tls", "leasehold-fencing/tls-aws-lc", "leasehold-fencing/tls-ring", "leasehold-fencing/tracing", "leasehold/blocking", "leasehold/default", "leasehold/memory", "leasehold/metrics", "leasehold/schedule", "leasehold/serde", "leasehold/tls", "leasehold/tls-aws-lc", "leasehold/tls-ring", "leasehold/unix-sockets"];
}
pub mod v0_13_4 {
pub const FEATURES: &[&str] = &["leasehold-fencing/default", "leasehold-fencing/http", "leasehold-fencing/issue", "leasehold-fencing/mysql", "leasehold-fencing/object-store", "leasehold-fencing/postgres", "leasehold-fencing/redis", "leasehold-fencing/serde", "leasehold-fencing/sqlite", "leasehold-fencing/tls", "leasehold-fencing/tls-aws-lc", "leasehold-fencing/tls-ring", "leasehold-fencing/tracing", "leasehold/blocking", "leasehold/default", "leasehold/memory", "leasehold/metrics", "leasehold/schedule", "leasehold/serde", "leasehold/tls", "leasehold/tls-aws-lc", "leasehold/tls-ring", "leasehold/unix-sockets"];
use leasehold_fencing::frame_to_value as _;
fn fencing_frame_to_value(frame: fred::types::Resp3Frame) -> (std::result::Result<fred::types::Value, fred::error::Error>,) { let exact = (leasehold_fencing::frame_to_value(frame),); exact }
}
