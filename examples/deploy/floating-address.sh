#!/bin/sh
# Keeps an IP address on the leader. With --policy hold, nothing would remove the address at a
# handover, so CMD stays, and removes it when it is stopped.
#
# After kill -9, the trap does not run. The address then expires within five seconds, before the
# default lease does.
exec simba run address -- sh -c '
  trap "ip address del 10.0.0.7/24 dev eth0" EXIT
  trap exit TERM
  ip address replace 10.0.0.7/24 dev eth0 valid_lft 5 preferred_lft 5 || exit
  while sleep 1; do ip address change 10.0.0.7/24 dev eth0 valid_lft 5 preferred_lft 5 || exit; done'
