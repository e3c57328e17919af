#!/usr/bin/env bash
# Runs a command while an API server of Kubernetes and its etcd listen on free ports of 127.0.0.1.
#
# Usage: xtask/api-server.sh COMMAND...
#
# The variables KUBECONFIG and QUORATE_TEST_KUBECONFIG name the login of an administrator, and PATH
# has helm and kubectl. No controller, scheduler or kubelet runs. The servers and their data end
# with the command.
set -euo pipefail

die() {
    printf 'api-server: %s\n' "$*" >&2
    exit 1
}

# Time limit for the start, in seconds.
start_seconds=180

[ $# != 0 ] || die "usage: xtask/api-server.sh COMMAND..."
tools=$("$(dirname "$0")/setup.sh" kubernetes)
work=$(mktemp -d)
export PATH=$tools:$PATH KUBECONFIG=$work/kubeconfig KUBECACHEDIR=$work/cache
export QUORATE_TEST_KUBECONFIG=$KUBECONFIG
servers=()
stop() {
    # Nothing is kept, and a graceful end of the API server can take a minute.
    [ "${#servers[@]}" = 0 ] || kill -KILL "${servers[@]}" || true
    wait
    rm -rf "$work"
} 2>/dev/null
trap stop EXIT

# Ports below those that the kernel gives to outgoing connections.
ports=()
for port in $(shuf -i 20000-32000 -n 100); do
    grep -qs "$(printf ':%04X ' "$port")" /proc/net/tcp /proc/net/tcp6 || ports+=("$port")
done
etcd=http://127.0.0.1:${ports[0]} peer=http://127.0.0.1:${ports[1]}

etcd --data-dir "$work/etcd" --listen-client-urls "$etcd" --advertise-client-urls "$etcd" \
    --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" \
    --initial-cluster "default=$peer" >"$work/etcd.log" 2>&1 &
servers+=($!)

token=$(od -An -N16 -tx1 /dev/urandom | tr -d ' ')
printf '%s,admin,admin,system:masters\n' "$token" >"$work/tokens"
openssl genrsa -out "$work/accounts.key" 2048 2>/dev/null
kube-apiserver --etcd-servers "$etcd" --bind-address 127.0.0.1 --secure-port "${ports[2]}" \
    --advertise-address 127.0.0.1 --endpoint-reconciler-type none --cert-dir "$work" \
    --token-auth-file "$work/tokens" --authorization-mode RBAC \
    --service-account-issuer https://127.0.0.1 --service-account-key-file "$work/accounts.key" \
    --service-account-signing-key-file "$work/accounts.key" \
    --service-cluster-ip-range 10.96.0.0/16 >"$work/server.log" 2>&1 &
servers+=($!)

(umask 077 && cat >"$KUBECONFIG") <<END
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: admin}}]
users: [{name: admin, user: {token: "$token"}}]
clusters:
  - name: test
    cluster:
      server: https://127.0.0.1:${ports[2]}
      certificate-authority: $work/apiserver.crt
END

until kubectl --kubeconfig "$KUBECONFIG" --request-timeout 5s get --raw /readyz &>/dev/null; do
    if [ "$SECONDS" -gt "${deadline:=$((SECONDS + start_seconds))}" ] ||
        ! kill -0 "${servers[0]}" || ! kill -0 "${servers[1]}"; then
        tail -n 20 "$work"/*.log >&2
        die "the API server did not start"
    fi
    sleep 0.5
done
"$@"
