# A Kubernetes Deployment for axum_service.rs.
#
# The grace period does not have to cover the lease, because a pod renews its locks until it releases them.
apiVersion: apps/v1
kind: Deployment
metadata: { name: orders }
spec:
  replicas: 3
  selector:
    matchLabels: { app: orders }
  template:
    metadata:
      labels: { app: orders }
    spec:
      terminationGracePeriodSeconds: 30 # `preStop`, the drain of 5 s, the 20 s of `close_within`, and a margin
      containers:
        - name: orders
          image: orders:1.0
          ports:
            - containerPort: 8080
          env:
            - name: REDIS_URL
              valueFrom: { secretKeyRef: { name: redis, key: url } }
            - name: POD_IP # for the address that the leader publishes
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
          lifecycle:
            preStop: { sleep: { seconds: 2 } } # lets the load balancer drop the pod before it stops listening
          readinessProbe:
            httpGet: { path: /readyz, port: 8080 }
            periodSeconds: 5
            timeoutSeconds: 2 # `health` takes about one command timeout (1 s) during an outage
