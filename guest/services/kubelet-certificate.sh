#!/bin/sh
# Written by quorate. Selects the client certificate of the kubelet, which does not start with an expired one. The kubelet moves the link when it renews its
# certificate. While the clock of a control plane was in the future, it may have issued one that is not valid yet. Started by kubelet.service before the kubelet.
cd /var/lib/kubelet/pki || exit 1
current=kubelet-client-current.pem
issued=kubelet-client-issued.pem
authority=/etc/kubernetes/pki/ca

# Expired, or not valid yet. One call, because openssl takes longer to start than the rest of this script.
invalid() {
  said=$(openssl x509 -startdate -checkend 0 -noout -in "$1" 2> /dev/null)
  case $said in
    *'Certificate will expire'*) ;;
    notBefore=*) said=${said#*=} && [ "$(date -d "${said%%GMT*}GMT" +%s)" -gt "$(date +%s)" ] ;;
    *) false ;;
  esac
}
use() { ln -sfn "$PWD/$1" $current; }

# The one that quorate issued is newer after a change of the certificate authority.
# dash supports -nt.
# shellcheck disable=SC3013
if [ ! -s $current ] || { ! invalid $issued && { [ $issued -nt $current ] || invalid $current; }; }; then use $issued; fi

# After months without power, no API server can renew it. Control planes have the key of the authority. The kubelet renews this one within 30 days.
if [ -s $authority.key ] && invalid $current; then
  umask 077
  serial=0x$(openssl rand -hex 16)
  openssl x509 -in $issued -x509toreq -copy_extensions copyall -signkey $issued |
    openssl x509 -req -copy_extensions copyall -CA $authority.crt -CAkey $authority.key -set_serial "$serial" -days 30 -out renewed.new &&
    sed -n '/-BEGIN.*KEY-/,/-END.*KEY-/p' $issued >> renewed.new &&
    mv renewed.new kubelet-client-renewed.pem && use kubelet-client-renewed.pem
fi
true
