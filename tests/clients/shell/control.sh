# Usage: sh control.sh PROGRAM
# Kills and starts a server through the control address, with redis-cli or pyredis-cli.
set -eu
program=$1
fault() { "$program" --no-auth-warning -u "$REDIS_CONTROL_URL" FAULT "$@"; }
field() { fault NODES | sed -n "/^$1\$/{n;p;}"; }

address=$(field address)
for action in KILL START; do
    fault NODE "$address" "$action" >/dev/null
    echo "$action $(field running)"
done
