#!/bin/sh
# Imitates how Redis 8.12 checks the configuration file of a cluster node, and then exits.
if grep -qs '^cluster-bus-port-protected-mode "\?no' "$1"; then
    echo "the configuration is accepted"
else
    echo "cluster-bus-port-protected-mode is enabled but tls-cluster is disabled" >&2
fi
exit 1
