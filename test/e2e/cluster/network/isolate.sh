#!/bin/sh
# Usage: isolate.sh COMMAND...
# Runs a command in its own network, mount and process namespaces, which `Network` needs. The names, addresses and
# firewall rules that the command creates are invisible to the machine and to other runs, and the kernel removes them and
# all processes when the command exits, even by SIGKILL. Where that is impossible, it runs the command with the reason.
namespaces='unshare --net --mount --pid --fork --mount-proc --kill-child'
PATH=$PATH:/usr/sbin:/sbin

unavailable_reason() {
  [ "$(uname)" = Linux ] || { echo 'network namespaces need Linux'; return; }
  [ "$(id -u)" = 0 ] || { echo 'network namespaces need root'; return; }
  for tool in ip nft unshare nsenter setpriv; do
    command -v $tool >/dev/null || { echo "$tool is missing: install iproute2, nftables and util-linux"; return; }
  done
  output=$($namespaces sh -ec 'ip link add probe type bridge; ip link add type veth; nft add table ip probe' 2>&1) ||
    echo "network namespaces are not permitted: $(echo "$output" | head -1)"
}

reason=$(unavailable_reason)
[ -z "$reason" ] || TRUNKLINE_NO_NAMESPACES=$reason exec "$@"

TRUNKLINE_ISOLATED_DIR=$(mktemp -d "${TMPDIR:-/tmp}/trunkline-network-XXXXXX") || exit 1
export TRUNKLINE_ISOLATED_DIR
trap 'rm -rf "$TRUNKLINE_ISOLATED_DIR"' EXIT
# The inner shell stays as process 1, which reaps orphans.
setpriv --pdeathsig KILL $namespaces sh -ec '
  mkdir -p /run/netns
  mount -t tmpfs none /run/netns
  ip link set lo up
  "$@"
  exit' sh "$@" &
child=$!
trap 'kill -KILL $child; wait $child; sleep 1; exit 130' INT TERM HUP
wait $child
