# handover.sh TROUBLE ARG... runs job.sh under "simba ARG..." on two replicas. The first replica is
# deployed, or is deployed while its job ignores SIGTERM (stall), or its job fails.
. "$(dirname "$0")/common.sh"
trouble=$1
shift
replica=(simba "$@" --grace 200ms -- bash "$(dirname "$0")/job.sh" "$trouble")

touch healthy
"${replica[@]}" 2>first.log &
first=$!
await working
"${replica[@]}" &

if [ "$trouble" = failure ]; then
	rm healthy
else
	kill "$first"
fi
await resumed

case $trouble/$1 in
failure/schedule | failure/share) stop "$first" ;; # these continue after a failure
*) wait "$first" ;;
esac
measure "exit code" $?
measure overlaps "$(find . -name overlap | wc -l)"
measure warnings "$(wc -l <first.log)"
cat first.log

rm working
stop %2 2>/dev/null # the second replica may have finished
exit 0
