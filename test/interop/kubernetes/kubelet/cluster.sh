#!/usr/bin/env bash
# A single-node Kubernetes with a real kubelet, in network, mount and PID namespaces of its own. Needs root and cgroup v1.
#   cluster.sh up DIR RELEASE   builds the images and starts the cluster. Run it in a checkout whose console is built.
#   cluster.sh run DIR CMD...   runs a program inside the namespaces, where it can reach the pods by name
#   cluster.sh down DIR         stops everything, and removes the cgroups and the network namespace
# The images are localhost/sluice:this, of the checkout, and localhost/sluice:released, of the sources in RELEASE.
set -euo pipefail
self=$(realpath "$0"); action=$1; mkdir -p "$2"; D=$(realpath "$2"); shift 2
name=sluice-k8s-$(sha256sum <<< "$D" | cut -c 1-8) # of the network namespace and the parent cgroup
ip=10.200.0.1
clean=(env -i "PATH=$PATH" "HOME=$D" "KUBECONFIG=$D/kubeconfig" "CONTAINERD_ADDRESS=$D/containerd.sock" CONTAINERD_NAMESPACE=k8s.io)

init_pid() { pgrep -P "$(cat "$D/pid" 2> /dev/null || echo -1)" -f "inside $D\$" 2> /dev/null; }
run() { nsenter --target "$(init_pid)" --net --mount --pid --wdns="$PWD" "${clean[@]}" "$@"; }
await() { for _ in $(seq 120); do "$@" &> /dev/null && return; sleep 1; done; echo "Timed out: $*. See $D/log." >&2; return 1; }

archive() { # NAME TAG CONFIG: packs DIR/NAME.root in the format of `docker save`
  local t=$D/$1.image; mkdir -p "$t"
  tar --create --numeric-owner --directory="$D/$1.root" --file="$t/layer.tar" .
  echo "{\"architecture\":\"$(dpkg --print-architecture)\",\"os\":\"linux\",\"config\":$3,\"rootfs\":{\"type\":\"layers\",\"diff_ids\":[\"sha256:$(sha256sum < "$t/layer.tar" | cut -c 1-64)\"]}}" > "$t/config.json"
  echo "[{\"Config\":\"config.json\",\"RepoTags\":[\"localhost/$1:$2\"],\"Layers\":[\"layer.tar\"]}]" > "$t/manifest.json"
  tar --create --directory="$t" --file="$D/$1-$2.tar" manifest.json config.json layer.tar; rm -rf "$t"
}

images() ( # The steps of scripts/build-image and cluster/Dockerfile, without Docker
  mkdir -p "$D/pause.root"; cp "$(command -v busybox)" "$D/pause.root/busybox"
  archive pause test '{"User":"65535:65535","Entrypoint":["/busybox","sleep","2147483647"]}'
  r=$D/sluice.root; node=$(node -p process.execPath)
  mkdir -p "$r"/{bin,etc,usr/local/bin,sluice/.compiled,data}; mkdir -m 1777 "$r/tmp"
  cp $node "$r/usr/local/bin/node"; cp -L /bin/sh "$r/bin/sh"
  echo 'hosts: files dns' > "$r/etc/nsswitch.conf"
  printf 'root:x:0:0::/:/bin/sh\nnode:x:1000:1000::/data:/bin/sh\n' > "$r/etc/passwd"; printf 'root:x:0:\nnode:x:1000:\n' > "$r/etc/group"
  { $node -p 'Object.entries(require("./node_modules/.package-lock.json").packages)
      .filter(([path, { dev, devOptional }]) => !dev && !devOptional && !path.includes("@types/") && fs.existsSync(path)).map(([path]) => path).join("\n")' |
    tar --create --exclude='prebuilds/*-*' --exclude=deps --exclude='*.map' --exclude='*.md' --files-from=-; } | tar --extract --no-same-owner --directory="$r/sluice"
  cp -r --parents "node_modules/classic-level/prebuilds/$($node -p 'process.platform + "-" + process.arch')" \
    package-lock.json .npmrc dist/console "$r/sluice"
  libraries=$(ldd $node /bin/sh $(find "$r/sluice" -name '*.node' ! -name '*musl*') | grep -o '/[^ ]*\.so[^ ]*' | sort -u)
  libc=$(dirname "$(grep -m 1 '/libc\.so' <<< "$libraries")")
  cp -L --parents $libraries "$libc"/{libnss_files,libnss_dns,libresolv}.so.2 /etc/ld.so.cache "$r"
  for image in "this=$PWD" "released=$1"; do
    rm -rf "$r"/sluice/{proto,src,scripts,cluster}
    (cd "${image#*=}"; cp -r --parents package.json proto src scripts/entry cluster/container "$r/sluice")
    chmod -R a+rX "$r"; chown 1000:0 "$r/data" "$r/sluice/.compiled"; chmod 775 "$r/data" "$r/sluice/.compiled"
    env -i NODE_COMPILE_CACHE=/sluice/.compiled NODE_ENV=production "$(command -v chroot)" --userspec=1000:1000 "$r" \
      /bin/sh -c 'cd /sluice && /usr/local/bin/node scripts/entry/compile.js'
    archive sluice "${image%%=*}" '{"User":"1000:1000","WorkingDir":"/sluice","StopSignal":"SIGTERM","Entrypoint":["node","scripts/entry/sluice.js"],
      "Env":["PATH=/usr/local/bin:/bin","NODE_COMPILE_CACHE=/sluice/.compiled","UV_THREADPOOL_SIZE=16","NODE_ENV=production"]}'
  done
  rm -rf "$D"/*.root
)

configure() {
  mkdir -p "$D"/{log,cni,volumes,sysctl}
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=test -addext "subjectAltName=IP:$ip,IP:10.96.0.1" -keyout "$D/key" -out "$D/crt" -days 2 2> /dev/null
  token=$(openssl rand -hex 16); echo "$token,admin,admin,system:masters" > "$D/tokens"
  echo "{apiVersion: v1, kind: Config, current-context: t, clusters: [{name: t, cluster: {server: 'https://$ip:6443', certificate-authority: $D/crt}}], users: [{name: t, user: {token: $token}}], contexts: [{name: t, context: {cluster: t, user: t}}]}" |
    sed 's/^/---\n/' > "$D/kubeconfig"; chmod 600 "$D/kubeconfig"
  echo '{"cniVersion":"0.4.0","name":"pods","plugins":[{"type":"bridge","bridge":"cni0","isDefaultGateway":true,"hairpinMode":true,"ipam":{"type":"host-local","subnet":"10.200.0.0/24"}}]}' > "$D/cni/pods.conflist"
  cat > "$D/containerd.toml" <<END
version = 2
root = "$D/containerd"
state = "/run/containerd"
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.btrfs", "io.containerd.snapshotter.v1.devmapper", "io.containerd.snapshotter.v1.zfs"]
[grpc]
address = "$D/containerd.sock"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:test"
# No pod gets more protection from the OOM killer than the host's other processes.
restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "/usr/lib/cni"
conf_dir = "$D/cni"
END
  cat > "$D/kubelet.yaml" <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix://$D/containerd.sock
address: $ip
authentication: { x509: { clientCAFile: $D/crt }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
cgroupDriver: cgroupfs
cgroupRoot: /$name
protectKernelDefaults: true
oomScoreAdj: 0
maxOpenFiles: $(ulimit -Hn)
failSwapOn: false
evictionHard: { memory.available: '0%', nodefs.available: '0%', nodefs.inodesFree: '0%', imagefs.available: '0%', imagefs.inodesFree: '0%' }
imageGCHighThresholdPercent: 100
clusterDNS: [$ip]
clusterDomain: cluster.local
resolvConf: ''
volumePluginDir: $D/volume-plugins
podLogsDir: $D/log/pods
END
  # The TTL and the cache are those of kubeadm. There is no upstream resolver.
  cat > "$D/Corefile" <<END
.:53 {
  bind $ip
  kubernetes cluster.local in-addr.arpa {
    kubeconfig $D/kubeconfig t
    ttl 30
  }
  cache 30
  loadbalance
}
END
}

inside() { # Process 1 of the namespaces. Its mounts are invisible to the host, and its end ends every process.
  for path in /run /var/lib /var/log; do mount -t tmpfs tmpfs $path; done # These have hard-coded subdirectories.
  # The kubelet either writes these host-wide settings or exits if they differ. It gets private files instead.
  for pair in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    key=${pair%=*}; echo "${pair#*=}" > "$D/sysctl/${key##*/}"; mount --bind "$D/sysctl/${key##*/}" "/proc/sys/$key"
  done
  printf 'nameserver %s\nsearch cluster.local\noptions ndots:5\n' $ip > "$D/resolv.conf"; mount --bind "$D/resolv.conf" /etc/resolv.conf
  mount --make-rshared /
  ip link set lo up
  # Without a fixed MAC address, the bridge changes it when a pod is deleted.
  ip link add cni0 address 02:00:00:00:00:01 type bridge; ip address add $ip/24 dev cni0; ip link set cni0 up
  ip route add 10.96.0.0/16 dev cni0 # Service addresses, which kube-proxy translates
  start() { "$@" &> "$D/log/$1.log" & }
  start etcd --data-dir="$D/etcd" --unsafe-no-fsync --listen-client-urls=http://127.0.0.1:2379 --advertise-client-urls=http://127.0.0.1:2379 \
    --listen-peer-urls=http://127.0.0.1:2380 --initial-advertise-peer-urls=http://127.0.0.1:2380 --initial-cluster=default=http://127.0.0.1:2380
  start kube-apiserver --etcd-servers=http://127.0.0.1:2379 --bind-address=$ip --advertise-address=$ip --cert-dir="$D" --authorization-mode=RBAC \
    --tls-cert-file="$D/crt" --tls-private-key-file="$D/key" --token-auth-file="$D/tokens" --service-cluster-ip-range=10.96.0.0/16 \
    --service-account-issuer=https://$ip --service-account-key-file="$D/crt" --service-account-signing-key-file="$D/key" \
    --kubelet-client-certificate="$D/crt" --kubelet-client-key="$D/key" --kubelet-preferred-address-types=InternalIP
  start containerd --config "$D/containerd.toml"
  await ctr version
  for image in "$D"/*.tar; do ctr images import "$image"; done
  await kubectl get --raw /readyz
  start kube-controller-manager --kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0 --root-ca-file="$D/crt" \
    --service-account-private-key-file="$D/key" --flex-volume-plugin-dir="$D/volume-plugins"
  start kube-scheduler --kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0
  start kubelet --config="$D/kubelet.yaml" --kubeconfig="$KUBECONFIG" --root-dir="$D/kubelet" --cert-dir="$D/kubelet/pki" --hostname-override=node --node-ip=$ip
  # The zeros leave the conntrack settings alone.
  start kube-proxy --kubeconfig="$KUBECONFIG" --hostname-override=node --cluster-cidr=10.200.0.0/24 --oom-score-adj=0 \
    --conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 --conntrack-tcp-timeout-close-wait=0
  start coredns -conf "$D/Corefile"
  touch "$D/started"; wait
}

up() {
  [ -f "$D/sluice-released.tar" ] || images "$1"
  configure; rm -f "$D/started"
  for hierarchy in /sys/fs/cgroup/*/; do [ -L "${hierarchy%/}" ] || mkdir "$hierarchy$name"; done
  for file in cpus mems; do cat /sys/fs/cgroup/cpuset/cpuset.$file > "/sys/fs/cgroup/cpuset/$name/cpuset.$file"; done
  echo 6G > "/sys/fs/cgroup/memory/$name/memory.limit_in_bytes"
  ip netns add "$name"
  # Not `ip netns exec`, which mounts a new /sys without the cgroups.
  nsenter --net="/run/netns/$name" unshare --mount --pid --fork --mount-proc --kill-child "${clean[@]}" bash "$self" inside "$D" &> "$D/log/init.log" < /dev/null &
  echo $! > "$D/pid"
  await test -f "$D/started"
  await run kubectl wait --for=condition=Ready node/node --timeout=1s
  await run kubectl get serviceaccount default
  # The kubelet applies fsGroup to local volumes, but not to hostPath volumes.
  for n in $(seq 0 31); do
    mkdir -p "$D/volumes/$n"
    echo "---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: local-$n}, spec: {capacity: {storage: 100Gi}, accessModes: [ReadWriteOnce], local: {path: $D/volumes/$n},
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node]}]}]}}}}"
  done | run kubectl apply -f - > /dev/null
  run kubectl get nodes -o wide
}

down() {
  if pid=$(init_pid); then kill -9 "$pid"; await test ! -e "/proc/$pid"; fi
  rm -f "$D/pid"
  for path in /sys/fs/cgroup/*/"$name"; do [ ! -d "$path" ] || await find "$path" -depth -type d -delete; done
  [ ! -e "/run/netns/$name" ] || ip netns delete "$name"
}

case $action in up | run | down | inside) "$action" "$@" ;; *) echo "Unknown action $action" >&2; exit 2 ;; esac
