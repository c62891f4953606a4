# A lock over several steps of a CI job. Copy each part into its step. The steps must share a
# machine and a fresh folder, and the job needs SIMBA_STORE.
#
# The sleep releases the lock after an hour, even if the job is still running. A lost lock fails
# the next step, but does not stop the current one. So prefer one script under simba lock.

# First step
simba lock deploy --timeout 30m -- sh -c 'echo $$ >held.pid; exec sleep 3600' >lock.log 2>&1 &
echo $! >simba.pid
until [ -s held.pid ]; do kill -0 $! || { cat lock.log; exit 1; }; sleep 1; done

# Each further step
kill -0 "$(cat held.pid)" && ./deploy.sh

# Last step, even after a failure
kill "$(cat simba.pid)"
