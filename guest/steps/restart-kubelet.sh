#!/bin/sh
# Restarts kubelet on a worker after a change of its path to the API, when an API server responds
# there. Runs over SSH. A kubelet that cannot reach an API server loses its node. After 20 to 60 s,
# it is restarted in any case, because the API may be down for another reason.
#   api      URL of the API as kubelet will use it
#   action   restart or reload
: "${api:?}" "${action:?}"

tries=0

# Any response is sufficient, because kubelet itself verifies the certificate.
until curl -sk -o /dev/null --max-time 1 "$api/livez"; do
  tries=$((tries + 1))
  [ $tries -lt 40 ] || break
  sleep 0.5
done

systemctl "$action" kubelet.service
