#!/bin/sh
# A Galera state transfer that copies nothing, for a node that already has the donor's data. The donor passes the
# joiner's position through a file, and Galera itself sends the later writes.
position=$(dirname "$0")/position
while [ $# -gt 0 ]; do
    case $1 in
        --role) role=$2 ;;
        --gtid) gtid=$2 ;;
    esac
    shift
done
if [ "$role" = donor ]; then
    echo "$gtid 0" >"$position"
    echo "done $gtid"
else
    echo "ready 127.0.0.1"
    for _ in $(seq 600); do [ -s "$position" ] || sleep 0.1; done
    cat "$position"
fi
