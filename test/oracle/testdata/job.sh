# job.sh TROUBLE is the command of both replicas in handover.sh.

# Later runs check whether the worker of the first one is still alive.
if ! mkdir first 2>/dev/null; then
	flock --nonblock worker.lock true || touch overlap
	touch resumed
	exit 0
fi

if [ "$1" = stall ]; then
	trap '' TERM
fi

# timeout puts the worker into a new process group.
timeout 120 flock worker.lock sh -c 'touch working; while [ -e working ]; do sleep 0.05; done' &
while [ -e healthy ]; do sleep 0.02; done
exit 3
