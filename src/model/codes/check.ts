import type { CodeEntries, CodeEntry } from '../problem.js'

/** Builds the texts of the problem that a failed check reports. */
export const defineCheckProblem = <
  Title extends string,
  Remedy extends string,
  Message extends string = `${Title}: {evidence}`,
>(
  title: Title,
  remedy: Remedy,
  explain: string,
  message = `${title}: {evidence}` as Message,
): Omit<CodeEntry, 'message' | 'remedy'> & { message: NoInfer<Message>; remedy: Remedy } => ({
  title,
  message,
  remedy,
  explain,
  exit: 4,
})

/** Q5: failed health checks of a running cluster. `evidence` is the reason for the failure. */
export const checkCodes = {
  'Q5001 check-not-observed': {
    title: 'Check could not run',
    message: 'could not check whether {claim}: {evidence}',
    remedy: 'run the check again. If the result stays unknown: quorate status',
    explain: `quorate could not read what this check needs, usually because the target is
unreachable. An unknown result never counts as passed. This happens briefly while a component
restarts: then run the check again.

To investigate:
  quorate status                       what responds, and what does not?
  quorate ssh NAME -- true             does the machine accept SSH connections?`,
    exit: 4,
  },
  'Q5110 etcd-member-not-running': defineCheckProblem(
    'etcd member not running',
    '{apply}',
    `etcd needs a majority of its members: two of three, or three of five. With one of three members
down, the cluster works, but the next failure stops it. On a control plane with its own member, the
API server is not ready either.

The lines below the message have the cause and its repair: see quorate explain Q5957.`,
    '{evidence}. {effect}.',
  ),
  'Q5101 etcd-members-differ': defineCheckProblem(
    'etcd members differ from the file',
    'find the cause: quorate etcd members',
    `Every machine with the role etcd must be a member of the same etcd cluster. Other members must
respond, or be learners. If members report different cluster IDs, a member that lost its disk has
started a new cluster and serves empty data.

To remove the member of a machine that you have deleted from the file:
  {apply}

quorate leaves members alone that it has not added. Start such a member, or remove it with etcdctl
member remove.

To add a member again that lost its disk:
  quorate machine replace NAME`,
  ),
  'Q5102 etcd-without-agreed-leader': defineCheckProblem(
    'etcd members disagree about the leader',
    'find the cause: quorate status -o wide',
    `An election is running, or the members cannot reach each other. This is normal for a moment
after a failure. If it lasts, writes fail and the API servers are not ready.

To investigate:
  quorate status -o wide                                   leader and term of every member
  quorate ssh NAME -- ss -tn state established '( sport = :2380 or dport = :2380 )'

Typical causes: fewer members than the quorum are running, the network between machines is
interrupted, or a disk or machine is too slow for the heartbeats.`,
  ),
  'Q5103 etcd-member-is-learner': defineCheckProblem(
    'etcd member is still a learner',
    '{apply}',
    `New members join as learners: they copy the data and do not vote. quorate promotes them when
they have caught up. A remaining learner adds no redundancy and blocks the next membership change.

To promote learners that have caught up:
  {apply}`,
  ),
  'Q5104 etcd-alarm': defineCheckProblem(
    'etcd database full',
    '{repair}',
    `The NOSPACE alarm: a database has reached its quota, so etcd rejects writes on all members.
Reads and deletions still work. Pods continue to run, but nothing new is scheduled.

quorate etcd defrag compacts the history, defragments the database and disarms the alarm. If the
objects themselves need the space, delete some first, or raise quota-backend-bytes in
spec.etcd.extraArgs and apply the file. To find out what wrote so much data:
  quorate kubectl get --raw /metrics | grep apiserver_resource_objects | sort -k2 -g | tail

The /readyz endpoint of etcd does not report NOSPACE.`,
  ),
  'Q5107 etcd-data-corrupt': defineCheckProblem(
    'etcd member with corrupt data',
    'quorate machine replace {machine}',
    `The CORRUPT alarm: etcd compared the members and found that this one holds different data from
the majority. To protect clients from wrong data, etcd rejects all reads and writes, on all members.

quorate machine replace removes the member, disarms the alarm and adds the member again, with a copy
of the data of the others. Then look for errors of its disk and memory:
  quorate ssh NAME -- dmesg --level=err`,
  ),
  'Q5105 etcd-data-differs': defineCheckProblem(
    'etcd members hold different data',
    'find the cause: quorate ssh {machine} -- journalctl -u kubelet -u etcd -n 50',
    `At the same revision, all members must hold the same data. A different hash means that a
database is damaged, by the disk or by a defect in etcd. Clients then get different responses from
different members.

To fix it: the member named here differs from the majority. Save its data directory, remove the
member, and add it again with an empty disk. If there is no majority, stop and restore a snapshot.`,
  ),
  'Q5106 etcd-nearly-full': defineCheckProblem(
    'etcd database nearly full',
    '{repair}',
    `When a database reaches its quota, etcd raises the NOSPACE alarm and the whole cluster rejects
writes. etcd reuses the space of deleted keys, but only defragmentation returns it to the disk. If
the check still fails after quorate etcd defrag, the objects themselves need the space: delete those
that are not needed.

To see which objects use the space:
  quorate kubectl get --raw /metrics | grep apiserver_resource_objects | sort -k2 -g | tail`,
  ),
  'Q5109 etcd-disk-nearly-full': defineCheckProblem(
    'Disk of an etcd member nearly full',
    'free space on the disk of /var/lib/etcd on {machine}, or enlarge it',
    `A member whose disk is full stops. If this happens to a majority, the cluster accepts no
changes. quorate etcd defrag also needs room for a second copy of the database.

After a restore or a recovery, the previous data is still in /var/lib/etcd/before-*. Delete these
directories when you no longer need them. Otherwise move the machine to a host with a larger disk:
  quorate machine replace NAME --address ADDRESS`,
  ),
  'Q5108 etcd-disk-slow': defineCheckProblem(
    'Slow disk of an etcd member',
    'quorate etcd move-leader {machine}',
    `etcd acknowledges a change when a majority of its members has stored it on disk. On a healthy
disk, that takes a few milliseconds. If the disk of the leader needs a second, so does every change,
and the members may elect another leader. Moving the leader to another member helps at once.

Then find the cause. Other processes may use the same disk, or the disk is failing or too slow for
etcd:
  quorate ssh NAME -- cat /proc/pressure/io
  quorate ssh NAME -- dmesg --level=err,warn

To move the machine to a host with a better disk: quorate machine replace NAME --address ADDRESS`,
  ),
  'Q5201 api-server-not-ready': defineCheckProblem(
    'API server not ready',
    '{apply}',
    `Every API server must respond to /readyz at its own address. The names in the message are its
failed checks: "etcd" means that it cannot reach etcd. No response means that the process or the
machine hangs, or that the network is interrupted.

To start a stopped API server:
  {apply}

If it does not become ready, find out why:
  quorate ssh NAME -- curl -sk https://NAME:6443/readyz?verbose
  quorate ssh NAME -- 'tail -n 30 /var/log/pods/kube-system_kube-apiserver-*/*/*.log'`,
    '{evidence}',
  ),
  'Q5202 kubernetes-service-differs': defineCheckProblem(
    'Wrong endpoints of the kubernetes Service',
    'find the cause: quorate kubectl get endpointslices -l kubernetes.io/service-name=kubernetes',
    `Pods reach the API through the kubernetes Service. With a virtual IP or a hosted control plane,
it must point to the endpoint; quorate apply and up restore that. Otherwise each API server
registers its own address every 10 seconds and removes addresses older than 15 seconds. A missing
address gets no requests from pods; with a wrong one, some requests fail.

Typical causes: a user edited or deleted the object, an API server has just started or stopped, or
an API server runs with a wrong --advertise-address or another --endpoint-reconciler-type.`,
  ),
  'Q5203 api-server-version-differs': defineCheckProblem(
    'Wrong API server version',
    'find the cause: quorate plan',
    `All API servers must run the version in the file. Different versions are supported only during
an upgrade. This check also fails if you have changed kubernetesVersion in the file, but not yet
upgraded the cluster.

To see what would change, run quorate plan. To upgrade, run quorate upgrade.`,
  ),
  'Q5301 balancer-not-running': defineCheckProblem(
    'Load balancer not running',
    '{apply}',
    `The load balancer on this machine is not running. The other balancer handles all traffic. If
it fails too, clients cannot reach the API.

To start it:
  {apply}

If it stops again, find out why:
  quorate ssh NAME -- journalctl -u haproxy -n 50
  quorate ssh NAME -- haproxy -c -f /etc/haproxy/haproxy.cfg`,
  ),
  'Q5302 balancer-backend-down': defineCheckProblem(
    'Load balancer reports an API server as down',
    'find the cause: quorate ssh {name} -- "echo show stat | socat - /run/haproxy/admin.sock | cut -d, -f1,2,18,37"',
    `Each load balancer checks /readyz on every API server. L4CON and L4TOUT: no connection. L6RSP:
TLS failed, because the certificate has the wrong CA or does not have the name among its SANs.
L7STS: the API server responded with another status than 200. With 500 it is not ready; with 401 or
403 it refuses the check, which has no credentials. MAINT and DRAIN: an operator set this state.

If only one load balancer reports this and the API server is ready, check the network between these
two machines.`,
  ),
  'Q5303 balancer-configurations-differ': defineCheckProblem(
    'Load balancers have different configurations',
    'see the difference: quorate plan. Make the same edit on all load balancers, or add --overwrite to {apply}',
    `All load balancers must have the same configuration, because any of them can take over. A
difference means that a file was edited by hand, or that an apply stopped halfway. The message names
the machine that differs.`,
  ),
  'Q5401 virtual-ip-unassigned': defineCheckProblem(
    'Virtual IP not assigned',
    'find the cause: quorate ssh {machine} -- journalctl {units} -n 50',
    `No balancer holds the virtual IP, so clients cannot reach the API. A balancer releases the
address if its local load balancer does not respond and, with Pacemaker, if it does not see a
majority of the balancers. After a failure it takes a moment to move.

To investigate:
  quorate check -o wide
  quorate ssh NAME -- ip addr`,
  ),
  'Q5407 balancer-cannot-take-over': defineCheckProblem(
    'Balancer cannot take over the virtual IP',
    'quorate ssh {machine} -- {repair}',
    `If the holder of the virtual IP fails, this balancer does not take over, and clients cannot
reach the API.

A balancer that is cut off refuses the address until it reaches an API server again. Inspect its
firewall and routes:
  quorate ssh NAME -- journalctl -u quorate-reach-watch -n 20

keepalived: in the state FAULT, the local load balancer does not respond, or the network interface
is down. A keepalived that hangs has stopped checking the load balancer.
  quorate ssh NAME -- systemctl status keepalived haproxy
  quorate ssh NAME -- journalctl -u keepalived -n 50

Pacemaker: a balancer needs all its daemons, a quorum, a haproxy that responds, and no standby,
maintenance or ban.
  quorate ssh NAME -- crm_mon -1 --include=bans,failcounts
  quorate ssh NAME -- journalctl -u corosync -u pacemaker -n 50`,
  ),
  'Q5402 virtual-ip-duplicated': defineCheckProblem(
    'Virtual IP on several machines',
    'find the cause: quorate ssh {machine} -- journalctl {units} -n 50',
    `More than one machine has the virtual IP. Clients reach one of them at random, and connections
break when that changes.

Typical causes with keepalived: the balancers do not receive each other's VRRP messages (IP protocol
112), their router ID, version or advertisement interval differs, or keepalived was killed and left
the address behind. With Pacemaker: the previous holder was frozen and has just continued, or the
address was added by hand.

To investigate:
  quorate ssh NAME -- ip addr
  quorate check -o wide`,
  ),
  'Q5403 virtual-ip-on-wrong-machine': defineCheckProblem(
    'Virtual IP on a machine that is not a balancer',
    'find the cause: quorate ssh {machine} -- ip addr',
    `A machine without the role balancer has the virtual IP, and takes traffic away from the
balancers. The address was added by hand, or remains from an earlier configuration.

To fix it:
  quorate ssh NAME -- ip addr del ADDRESS/PREFIX dev INTERFACE`,
  ),
  'Q5404 endpoint-unreachable': defineCheckProblem(
    'Endpoint unreachable',
    'repair the other failures first. If there are none, find the machine that has the address: quorate status',
    `The API does not respond at the endpoint, the address that all clients use. If the API servers
are ready at their own addresses, the problem is between: no machine holds the virtual IP, the load
balancer is not running, or it sees no API server as ready. Other failed checks show which.

quorate connects to each machine at its own address and works without the endpoint.`,
  ),
  'Q5405 node-cannot-reach-api': defineCheckProblem(
    'Node cannot always reach the API',
    'find the cause: quorate ssh {machine} -- curl -sv --cacert /etc/kubernetes/pki/ca.crt https://ENDPOINT/readyz',
    `Each node opens several connections to the API as its own clients do: through its local proxy
(balancer: node-local) or through your load balancer (balancer: external). Some failed.

If only control planes fail, and only sometimes, your load balancer sends a control plane's
connection back to the same machine with its own source address, and the reply never passes the load
balancer. Enable source NAT, or proxy connections instead of forwarding packets.

To investigate, with node-local:
  quorate ssh NAME -- journalctl -u haproxy -n 50`,
  ),
  'Q5406 balancer-omits-api-server': defineCheckProblem(
    'Load balancer does not use an API server',
    'make your load balancer use exactly the control planes in the file, with the health check GET /readyz over TLS on port 6443',
    `Connections through the load balancer must reach every API server. One that is ready received
none: it is missing in the load balancer's configuration, or its health check fails there (GET
/readyz over TLS on port 6443). Load balancers that always send a client to the same server also
cause this if there are fewer clients than servers.`,
  ),
  'Q5501 lease-expired': defineCheckProblem(
    'Leader lease not renewed',
    'find the cause: quorate kubectl -n kube-system get leases',
    `One controller manager and one scheduler are active; each renews its Lease every few seconds.
If a Lease is older than its duration, there is no active one: pods are not scheduled, or failed
pods are not replaced. This is normal for some seconds after a failure.

To investigate:
  quorate kubectl -n kube-system get pods -l tier=control-plane
  quorate ssh NAME -- 'tail -n 30 /var/log/pods/kube-system_kube-*/*/*.log'

A wrong clock also makes a Lease look old: see the check machines/clocks.`,
  ),
  'Q5601 node-not-ready': defineCheckProblem(
    'Node not Ready',
    '{apply}',
    `Every machine that runs pods must be a Ready node. "has not reported yet": the kubelet has not
started or cannot reach the API. "NetworkPluginNotReady": the pod network is not configured.
"NodeStatusUnknown": the kubelet stopped reporting.

To start a stopped kubelet:
  {apply}

If the node does not become Ready, find out why:
  quorate kubectl describe node NAME
  quorate ssh NAME -- journalctl -u kubelet -n 50`,
    '{evidence}',
  ),
  'Q5602 node-zone-differs': defineCheckProblem(
    'Wrong zone label on a node',
    '{apply}',
    `quorate sets the node label topology.kubernetes.io/zone from the zone in the file, and
Kubernetes spreads pods by it. With a wrong label, replicas can end up in the same failure domain.`,
  ),
  'Q5603 node-pod-subnet-differs': defineCheckProblem(
    'Wrong pod subnet on a node',
    '{apply}',
    `With the routed network plugin, every machine has a route to the pod subnet of every other
machine, which follows from the machine's address. If a node has another podCIDR, other nodes cannot
reach its pods. This happens if the controller manager assigned a subnet first, or if the machine's
address or spec.network.podSubnet changed.

To investigate:
  quorate kubectl get nodes -o custom-columns=NAME:.metadata.name,CIDR:.spec.podCIDR
  quorate ssh NAME -- ip route

To fix it: Kubernetes cannot change a podCIDR. Drain the node, delete it, and run:
  {apply}`,
  ),
  'Q5604 node-version-differs': defineCheckProblem(
    'Wrong version on a node',
    'find the cause: quorate plan',
    `kubelet and kube-proxy of every node must run the version in the file. Older versions are
supported only during an upgrade. This happens if an upgrade was interrupted, if kubernetesVersion
in the file has changed since the last upgrade, or if somebody installed another version by hand.

To investigate:
  quorate kubectl get nodes
  quorate kubectl -n kube-system get pods -l k8s-app=kube-proxy -o wide`,
  ),
  'Q5701 coredns-replicas-missing': defineCheckProblem(
    'CoreDNS is missing replicas',
    'find the cause: quorate kubectl -n kube-system describe pods -l k8s-app=kube-dns',
    `CoreDNS must have as many ready replicas as the file sets, on at least two machines. Fewer are
expected if you have scaled it down, or if cordons and taints leave no node for them. By default,
Kubernetes replaces the replica of a lost node only after some minutes.

To investigate:
  quorate kubectl -n kube-system get pods -l k8s-app=kube-dns -o wide
  quorate kubectl -n kube-system logs -l k8s-app=kube-dns`,
  ),
  'Q5702 coredns-disruption-budget-missing': defineCheckProblem(
    'No PodDisruptionBudget for CoreDNS',
    '{apply}',
    `Without a PodDisruptionBudget, draining nodes can evict all CoreDNS replicas at once, and DNS
fails until they are replaced.`,
  ),
  'Q5801 probe-pod-not-ready': defineCheckProblem(
    'Test pod not ready',
    'find the cause: quorate kubectl -n quorate-system describe pods -l app.kubernetes.io/name=probe',
    `quorate runs a small pod on every worker to test the cluster as a workload sees it. If it does
not start, other pods probably do not start either. Typical causes: a missing image, the pod
network, a taint, or a full machine.

To investigate:
  quorate kubectl -n quorate-system get pods -o wide
  quorate ssh NAME -- journalctl -u kubelet -u containerd -n 50`,
  ),
  'Q5802 pod-cannot-reach-api': defineCheckProblem(
    'Pod cannot reach kubernetes.default',
    'find the cause: quorate kubectl -n kube-system get pods -o wide',
    `A pod on this machine cannot resolve kubernetes.default, or cannot reach the API there. "no
such host" and "server misbehaving": a problem with CoreDNS or the route to it. "i/o timeout" and
"connection refused": a problem with kube-proxy on this machine or the route between machines.
Most clouds drop packets from pod addresses, unless spec.network.encapsulation is vxlan.

To investigate:
  quorate kubectl -n kube-system logs -l k8s-app=kube-dns
  quorate ssh NAME -- nft list table ip kube-proxy`,
  ),
  'Q5803 pod-cannot-reach-pod': defineCheckProblem(
    'Pods on different machines cannot reach each other',
    'check that the network lets pod traffic pass: a cloud needs encapsulation, and its UDP port open. Other causes: quorate explain Q5803',
    `A pod on this machine cannot reach a pod on another machine. With the routed network plugin,
the network between them may drop packets from pod addresses, or with VXLAN those to UDP port 4789.
Or one of the two has no route to the other's pod subnet, or does not forward packets. With your
own network plugin, check its agent on both machines.

To investigate:
  quorate ssh NAME -- ip route
  quorate ssh NAME -- sysctl net.ipv4.ip_forward
  quorate kubectl get nodes -o custom-columns=NAME:.metadata.name,CIDR:.spec.podCIDR`,
  ),
  'Q5804 pod-cannot-reach-service': defineCheckProblem(
    'Pod cannot reach a Service',
    'find the cause: quorate kubectl -n kube-system logs -l k8s-app=kube-proxy',
    `A pod on this machine cannot reach the Service probe in the quorate-system namespace. If it can
reach other pods, the kube-proxy rules on this machine are missing.

To investigate:
  quorate kubectl -n quorate-system get service,endpointslices
  quorate ssh NAME -- nft list table ip kube-proxy`,
  ),
  'Q5811 metallb-not-ready': defineCheckProblem(
    'MetalLB not ready',
    'find the cause: quorate kubectl -n metallb-system get pods -o wide',
    `MetalLB has one controller, which assigns addresses, and a speaker on every worker, which
announces them.

To investigate:
  quorate kubectl -n metallb-system logs -l component=controller
  quorate kubectl -n metallb-system logs -l component=speaker`,
  ),
  'Q5812 load-balancer-address-unreachable': defineCheckProblem(
    'Load balancer address unreachable',
    'find the cause: quorate kubectl -n metallb-system logs -l component=speaker',
    `A Service with a ready pod has an address from spec.loadBalancer.addressPool, but another machine
gets no response when it asks the network for that address. Either the speaker on the announcing
node does not respond, or the network drops ARP packets for addresses that it has not assigned.

To investigate:
  quorate kubectl -n metallb-system get servicel2statuses
  quorate kubectl -n metallb-system logs -l component=speaker
  ip neigh show ADDRESS`,
  ),
  'Q5901 certificate-expiring': defineCheckProblem(
    'Certificate expires soon',
    '{apply}',
    `When a certificate expires, clients can no longer connect. The certificates that quorate issues
are valid for one year. quorate apply and up renew them when fewer than 30 days are left, and
control planes renew their own 20 days before they expire. So if fewer than 15 are left, the renewal
is failing.

To investigate:
  quorate certs list
  quorate ssh NAME -- journalctl -u quorate-certificates`,
  ),
  'Q5902 certificate-name-missing': defineCheckProblem(
    'Certificate is missing a subject alternative name',
    '{apply}',
    `Clients compare the address that they connect to with the subject alternative names (SANs) in
the server certificate. The certificate of every API server must contain the endpoint and the
address of its machine.

To investigate:
  quorate ssh NAME -- openssl x509 -in /etc/kubernetes/pki/apiserver.crt -noout -ext subjectAltName`,
  ),
  'Q5903 authority-expiring': defineCheckProblem(
    'Certificate authority expires soon',
    'quorate certs renew',
    `All certificates expire with the CA that signed them, and then no component of the cluster
accepts another. CAs are valid for ten years. In the last year, quorate certs renew reissues them
with the same keys, one machine at a time. quorate apply and up do so in the last 30 days. To use
new keys: quorate certs rotate-ca.

Clients outside the cluster need the new certificate before the previous one expires. quorate
explain Q7003 lists them.

To investigate:
  quorate certs list`,
  ),
  'Q5951 machine-not-answering': defineCheckProblem(
    'Machine unreachable',
    '{start}',
    `The machine does not respond over SSH at its own address. It is off, it hangs, the network is
interrupted, or SSH rejects the login. In a lab, quorate up starts a machine that is off. If the
host key has changed or the login is rejected, the hint has the repair for that instead.

To see why SSH fails:
  quorate ssh NAME -- true`,
    '{evidence}',
  ),
  'Q5952 clocks-differ': defineCheckProblem(
    'Clocks differ',
    'set the clock of {machine}, and run a time service there',
    `Leases, certificates and logs use the clock of each machine. With a wrong clock, valid leases
look expired, and certificates are not yet or no longer valid. Run a time service (chrony or
systemd-timesyncd) on every machine.

quorate measures over SSH, with an error of about half a round trip.`,
  ),
  'Q5953 disk-nearly-full': defineCheckProblem(
    'Disk nearly full',
    'free space on the disk of /var/lib on {machine}',
    `etcd stops when its disk is full, and the kubelet evicts pods before that. Unless you mounted
other disks, images, logs and etcd share this file system.

To investigate:
  quorate ssh NAME -- du -xsh /var/lib/containerd /var/lib/etcd /var/lib/kubelet /var/log`,
  ),
  'Q5957 component-failing': defineCheckProblem(
    'Component is down',
    'find the cause: quorate check',
    `containerd, the kubelet, etcd, a control plane component or a part of the load balancer is
stopped or keeps exiting, or a disk that they use is full or read-only. A command that waits for
such a component ends as soon as it fails again in the same way.

The lines below the message have the cause, the component's own last fatal log line, and the repair.
That line is filtered as in quorate report. To read the whole log:
  quorate ssh NAME -- journalctl -u COMPONENT -n 50
  quorate ssh NAME -- 'tail -n 30 /var/log/pods/kube-system_COMPONENT-*/*/*.log'`,
    '{evidence}',
  ),
  'Q5961 backup-overdue': defineCheckProblem(
    'Backups fail or are overdue',
    '{next}',
    `The control planes back up the cluster to a directory. This check fails if the last attempt
failed, if the newest backup is older than two intervals, or if there is none after two hours.

Typical causes:
  - the directory or the disk of the control plane has too little free space. Free some, or set spec.backup.folder
  - a backup has a later time than the machines, because a clock is or was wrong. Delete it only if its time is wrong

To investigate:
  quorate ssh NAME -- journalctl -u quorate-backup -n 20`,
  ),
} satisfies CodeEntries
