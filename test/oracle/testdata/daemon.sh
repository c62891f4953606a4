# daemon.sh COMMAND runs a script under simba lock or simba cron. The script starts a daemon, and ends
# with a grep that finds nothing.
. "$(dirname "$0")/common.sh"
cat >restart <<'END'
mkdir began 2>/dev/null || exec touch again
setsid flock daemon.lock timeout 120 sh -c 'touch up; while [ -e up ]; do sleep 0.05; done' >/dev/null 2>&1 &
until [ -e up ]; do sleep 0.02; done
echo "all is well" | grep ERROR
END

if [ "$1" = lock ]; then
	simba lock deploy -- sh restart
	measure "exit code" $?
elif simba help | grep -q '^ *cron '; then
	printf 'HOME=%s\n@every 1s sh restart\n' "$PWD" >crontab
	chmod 644 crontab
	simba cron --name shop crontab &
	await again
	stop $!
fi
flock --nonblock daemon.lock true
measure "work done: daemon" $?
rm -f up
