# Helpers of the scripts. A script runs in an empty folder, with its version of simba in PATH.
# It waits only for conditions, so the speed of the machine does not change its results.
set -u
exec 3>measures

# measure NAME VALUE reports a result.
measure() { echo "$1=$2" >&3; }

# await FILE waits until a file exists.
await() { until [ -e "$1" ]; do sleep 0.02; done; }

# stop JOB ends a process of simba, and returns its exit code.
stop() {
	kill "$1"
	wait "$1"
}
