# set.sh REPLICAS looks at a set of schedules after a run has stalled on each replica.
. "$(dirname "$0")/common.sh"
replicas=()
trap 'kill "${replicas[@]}"' EXIT
for i in $(seq "$1"); do
	programs -test.run '^TestServeASet$' -replica "$i" &
	server=$!
	replicas+=("$server")
	served test -e "$i.ready"
done
touch stall # each stall passes a job on to the next replica
for i in $(seq "$1"); do await "$i.stalled"; done

has_leaders() { simba status --json | grep -q '"reports\.report\.[0-9]*"'; }
served has_leaders
measure "jobs shown: by status" "$(simba status | grep -c -m1 '^reports')"
measure "jobs shown: by status SET" "$(simba status reports | grep -c '^reports  *[1-9]')"

simba watch reports --json >watched &
watch=$!
served test -s watched
stop "$watch"
measure "jobs shown: by watch" "$(grep -c -m1 '"name":"reports\.report.*"held":true' watched)"
