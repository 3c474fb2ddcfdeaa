import type { CodeEntries } from '../problem.js'

/** Q42: problems that quorate preflight finds on hosts. */
export const preflightCodes = {
  'Q4201 operating-system-unsupported': {
    title: 'Operating system not supported',
    message: '{os} is not supported: {reason}',
    remedy: 'install Debian 12 or 13. To try this system anyway: quorate apply --allow-untested-os',
    explain: `quorate installs packages with apt or dnf, and relies on recent versions of systemd,
haproxy and nftables. On other systems, the installation could fail in the middle.`,
    exit: 1,
  },
  'Q4230 operating-system-not-tried': {
    title: 'Operating system not tested',
    message: '{os} has what quorate needs, but quorate was not tested on it',
    remedy:
      'rehearse on non-production hosts. If something fails, please send the archive of: quorate report',
    explain: `quorate was tested on Debian 12 and 13. For Ubuntu 22.04 and later, and for RHEL,
Rocky Linux and AlmaLinux 9 and 10, it follows their documentation. --allow-untested-os hides this
warning.`,
    exit: 1,
  },
  'Q4231 host-lacks-programs': {
    title: 'Tools missing on the host',
    message: 'the host is missing {programs}',
    remedy: 'run on {machine}: {command}',
    explain: `quorate needs these tools to inspect a host and to record a change, which it does
before it installs anything. It installs all other tools itself. If that fails for tar, gzip or cmp,
this is only a warning: the cluster runs, but scheduled backups or the detection of edits fail.`,
    exit: 1,
  },
  'Q4232 virtual-ip-in-several-subnets': {
    title: 'Several routes cover the virtual IP',
    message:
      'several subnets of this host contain {address}, so Pacemaker may not know which interface gets it',
    remedy:
      'remove all routes but one from the output of: ip route list match {address} scope link. Or use keepalived',
    explain:
      'The agent IPaddr2 finds the interface by these routes. From resource-agents 4.16 on, it fails if it cannot decide.',
    exit: 1,
  },
  'Q4202 processor-type-differs': {
    title: 'Wrong architecture',
    message: 'the host has the {has} architecture, but the binaries are for {needs}',
    remedy: 'use a host with the {needs} architecture',
    explain:
      'Not all cluster binaries are released for architectures other than amd64 and arm64. These two can be mixed in one cluster.',
    exit: 1,
  },
  'Q4203 kernel-too-old': {
    title: 'Kernel too old',
    message: 'the host runs Linux {kernel}, but kube-proxy needs {needs} or newer',
    remedy:
      'upgrade the kernel and restart the host: apt-get install linux-image-generic (Ubuntu) or linux-image-amd64 (Debian), or dnf upgrade kernel',
    explain:
      'kube-proxy forwards connections to Services with nftables, which requires a newer kernel.',
    exit: 1,
  },
  'Q4204 kernel-module-missing': {
    title: 'Kernel module missing',
    message: 'the kernel has no module {modules}',
    remedy:
      'if the kernel was upgraded, restart the host, because the upgrade may have removed the modules of the running kernel. Then try: modprobe -a {modules}',
    explain: `Containers need overlay, pods and Services need the others. Some kernels for small
virtual machines do not include them. On Ubuntu they are in the package linux-modules-extra-$(uname
-r), in the RHEL family in kernel-modules-extra-$(uname -r).`,
    exit: 1,
  },
  'Q4205 cgroup-version-1': {
    title: 'cgroup v1',
    message: 'the host uses cgroup v1, which kubelet does not support',
    remedy:
      'remove systemd.unified_cgroup_hierarchy=0 from GRUB_CMDLINE_LINUX in /etc/default/grub, run update-grub, restart the host',
    explain:
      'All supported systems use cgroup v2 unless a kernel parameter changes that. To check the version: stat -fc %T /sys/fs/cgroup',
    exit: 1,
  },
  'Q4206 selinux-enforcing': {
    title: 'SELinux is enforcing',
    message:
      'SELinux is in enforcing mode, now or after the next boot, which was not tested with quorate',
    remedy:
      "run on {machine}: setenforce 0 && sed -i 's/^SELINUX=enforcing/SELINUX=permissive/' /etc/selinux/config",
    explain: `The kubeadm documentation requires permissive mode, because containers need files of
the host. In the RHEL family, the policy also confines haproxy and keepalived, so this is an error
there. If you have your own policy, add --allow-untested-os, and look for denials with: ausearch -m
avc`,
    exit: 1,
  },
  'Q4228 host-reboots-itself': {
    title: 'Host reboots by itself',
    message: 'automatic updates reboot this host {when}, without regard to the other machines',
    remedy:
      'set Unattended-Upgrade::Automatic-Reboot to "false" in /etc/apt/apt.conf.d/ on {machine}, or reboot to never in /etc/dnf/automatic.conf. To reboot one machine at a time: quorate machine reboot --all',
    explain: `If several machines reboot at the same time, etcd loses its quorum and the API stops,
also with three control planes. quorate machine reboot moves pods, the etcd leader and the virtual
IP first, and waits for each machine.

To see the setting: apt-config dump Unattended-Upgrade::Automatic-Reboot. Upgrades without a reboot
can stay enabled.`,
    exit: 1,
  },
  'Q4238 apparmor-denies-signals': {
    title: 'AppArmor denies signals in containers',
    message:
      'on this host, AppArmor does not let the processes of kubectl exec and of exec probes send signals',
    remedy:
      'install containerd 2.4.4 or later before {machine} joins: quorate upgrade --only containerd',
    explain: `With kernel.apparmor_restrict_unprivileged_unconfined=1, these processes get a label
that the default profile of containerd does not match. Commands such as kill and timeout then fail,
also in lifecycle hooks. The main process of a container is not affected.

containerd 2.4.4 corrects its profile. A node that has loaded the previous one needs a reboot.`,
    exit: 1,
  },
  'Q4229 host-memory-strict': {
    title: 'Kernel setting for memory changes',
    message: 'vm.overcommit_memory is 2 on this host, but the kubelet sets it to 1',
    remedy:
      'if a process on {machine} needs this setting, such as a database, give the roles control-plane and worker to another host',
    explain: `With 2, the kernel refuses memory that it does not have. With 1, it grants all
requests and kills a process when the memory is used up. The kubelet sets 1 when it starts, because
containers rely on it. quorate leave restores the previous value.`,
    exit: 1,
  },
  'Q4207 host-memory-small': {
    title: 'Little memory',
    message: 'the host has {hasMiB} MiB of memory, but its roles need {needMiB} MiB',
    remedy: 'add memory, or give {machine} fewer roles',
    explain: `kubeadm requires 1700 MiB for a control plane. With less memory, the kernel kills
processes under load, and etcd members lose their leader.`,
    exit: 1,
  },
  'Q4208 host-swap-on': {
    title: 'Swap is on',
    message: 'the host has {sizeMiB} MiB of swap; emptyDir volumes in memory may be written to it',
    remedy: 'turn it off with swapoff -a, and remove it from /etc/fstab',
    explain: `kubelet supports swap, and pods do not use it. quorate keeps the volumes of Secrets
out of it. With kernels before 6.4, the files that a container has written to an emptyDir in memory
can reach swap after that container has ended. Swap also delays etcd when memory is short.`,
    exit: 1,
  },
  'Q4209 host-disk-slow': {
    title: 'Slow disk',
    message:
      'the etcd disk takes {ms} ms to sync a record (99th percentile); {slowMs} ms or less are recommended',
    remedy: 'put /var/lib/etcd on a local SSD; with timing: fast, also choose a slower profile',
    explain: `An etcd member acknowledges a write only after its disk has stored it. Slow disks
delay every write, and long delays cause elections.

quorate measured up to 300 records in less than a second, before the cluster was running.`,
    exit: 1,
  },
  'Q4210 port-in-use': {
    title: 'Port in use',
    message: 'port {port}, which {program} needs, is used by {by}',
    remedy:
      'stop that process or give it another port. To find it, run on {machine}: ss -ltunp sport = :{port}',
    explain:
      'All machines of a cluster use the same ports, and you cannot change the ports of Kubernetes and etcd.',
    exit: 1,
  },
  'Q4211 name-not-resolved': {
    title: 'Name of the package server not resolved',
    message: 'packages for {programs} are missing, and the host cannot resolve {name}',
    remedy:
      'correct the name servers of {machine}; this must print an address: getent hosts {name}',
    explain: `quorate installs missing packages with apt. In a network without access to the servers
of the distribution, install these packages first, or configure a local package server.`,
    exit: 1,
  },
  'Q4212 name-server-missing': {
    title: 'No name server',
    message: '/etc/resolv.conf contains no IPv4 name server',
    remedy: 'configure a name server on {machine}, in the settings of its network interface',
    explain:
      'CoreDNS forwards names outside the cluster to the name servers of the host, and does not start without one.',
    exit: 1,
  },
  'Q4213 name-server-silent': {
    title: 'Name servers do not respond',
    message: 'no name server of this host responded within 1.5 s: {servers}',
    remedy: 'test the name servers on {machine} with an existing name: getent hosts NAME',
    explain: `Pods can resolve names of the cluster, but not names outside of it, because CoreDNS
forwards these to the name servers of the host.`,
    exit: 1,
  },
  'Q4214 virtual-ip-in-use': {
    title: 'Virtual IP in use',
    message:
      'another machine in the network already has the virtual IP {address} (hardware address {holder})',
    remedy: 'choose a free address in spec.endpoint',
    explain: `Clients would sometimes reach the other machine instead of the API. Some routers
answer for all addresses of a network (proxy ARP); then the hardware (MAC) address is that of the
router, and a virtual IP cannot be used there.`,
    exit: 1,
  },
  'Q4215 host-port-blocked': {
    title: 'Connection blocked',
    message: '{from} cannot reach this host at port {ports}',
    remedy:
      'allow these ports between all machines of the cluster, in the security group or the firewall between them; a number alone is TCP, and vrrp is IP protocol 112',
    explain: `quorate briefly listened on these ports and tried to connect from the other machines.

Rules of nftables, iptables and ufw on the host itself are not the cause, because quorate adds its
own rules before them.`,
    exit: 5,
  },
  'Q4216 large-packets-lost': {
    title: 'Large packets are lost',
    message: 'small packets from this host reach {from}, but large ones are lost',
    remedy:
      'set the MTU of the network interface to the largest size that the network supports, for example 1400',
    explain: `Connections are established, but stall when more data is sent. Tunnels and overlay
networks support only smaller packets than Ethernet. To find the size: ping -M do -s 1372 ADDRESS,
with 28 bytes less than the MTU.`,
    exit: 1,
  },
  'Q4217 packet-size-differs': {
    title: 'MTU differs',
    message: 'the interface {name} has an MTU of {mtu}, others have {most}',
    remedy: 'set the same MTU on all machines of the cluster',
    explain:
      'Within one network segment, a packet that is larger than the MTU of the receiver is lost without an error.',
    exit: 1,
  },
  'Q4218 host-clock-wrong': {
    title: 'Clock wrong',
    message: 'the clock is {off} of the other machines',
    remedy:
      'start or repair the time service of {machine}; timedatectl shows its state. If there is none: apt-get install systemd-timesyncd',
    explain: `Certificates are not valid yet on a machine whose clock is behind, and leases expire
early or late. The clocks of the machines must agree within half a second.`,
    exit: 1,
  },
  'Q4219 same-host-twice': {
    title: 'One host with two names',
    message: 'this is the same host as {other}',
    remedy: 'correct the address of {machine} or {other} in the file',
    explain:
      'Both addresses belong to the same computer, which can only be one machine of the cluster.',
    exit: 1,
  },
  'Q4220 cluster-leftovers': {
    title: 'Leftovers of another cluster',
    message: 'the host has files of another Kubernetes cluster: {paths}',
    remedy:
      'use another host; or, if that cluster is no longer needed, run on {machine}: systemctl disable --now kubelet; mkdir -p /root/former-cluster; mv {paths} /root/former-cluster',
    explain: `Kubernetes was installed on this host before. The new cluster would use its network
configuration or its data. quorate only deletes files that it has written.

/var/lib/etcd/member is the data of an etcd member. If the other members of that cluster are lost,
it can be the only copy.`,
    exit: 1,
  },
  'Q4221 containers-running': {
    title: 'Other containers',
    message:
      'containers of {owner} are running on this host ({count}). They continue to run, but quorate replaces containerd',
    remedy: 'to avoid conflicts, use separate hosts for the cluster',
    explain: `quorate installs its own version of containerd and restarts it. Running containers are
not stopped. Your configuration in /etc/containerd/config.toml remains in use.`,
    exit: 1,
  },
  'Q4227 containerd-folder-differs': {
    title: 'containerd uses other directories',
    message:
      'containerd on this host stores its data in {folders}, but the cluster needs the default directories',
    remedy:
      'use another host; or remove your containers, delete root and state at the top of /etc/containerd/config.toml, restart containerd, and create the containers again',
    explain: `The default directories are /var/lib/containerd and /run/containerd. With the cluster,
containerd would use only these. Existing containers would continue to run, but containerd and
Docker could not find or stop them any more.

To keep the data on another disk, mount this disk at /var/lib/containerd.`,
    exit: 1,
  },
  'Q4223 firewalld-blocks-cluster': {
    title: 'firewalld blocks the cluster',
    message: 'firewalld runs on this host and does not trust {subnets}',
    remedy:
      'run on {machine}: firewall-cmd --permanent --zone=trusted {sources}; firewall-cmd --reload',
    explain: `The machines of a cluster and its pods need to reach each other. quorate adds rules to
nftables, iptables and ufw at run time, but firewalld does not allow other tools to change its
rules.`,
    exit: 1,
  },
  'Q4222 hosts-not-ready': {
    title: 'Hosts not ready',
    message: '{failed} of {total} hosts are not ready; nothing was changed',
    remedy: 'correct the errors above. To check again without a change: quorate preflight',
    explain: `quorate inspects all new hosts before it changes any of them. It continues only if no
host has an error.`,
    exit: 1,
  },
} satisfies CodeEntries
