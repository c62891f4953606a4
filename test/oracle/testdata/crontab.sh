# crontab.sh MODE gives the commands for a whole crontab to one that has each kind of line.
. "$(dirname "$0")/common.sh"
cat >crontab <<'END'
# simba: name=plain
@every 1s true
# simba: name=exclusive exclusive
@every 1s true
# simba: name=attempts attempts=2 backoff=1s retry-within=1h
@every 1s true
# simba: name=jitter jitter=100ms
@every 1s true
# simba: name=limits run-timeout=1h start-within=1h drain=1s
@every 1s true
# simba: name=failing attempts=2 backoff=1h
@every 1s false
END
chmod 644 crontab
serve cron --name shop $1 crontab
for line in plain exclusive attempts jitter limits; do
	served has '"last_success"' "shop.$line"
done
served has '"last_failure"' shop.failing

shown "of the store" '"name"'
shown "of the crontab" '"name"' shop
shown "with a failure" '"last_failure"' shop
simba jobs shop --attention
measure "failures noticed" $(($? == 1))
call "pause" jobs pause shop
call "pause --all" jobs pause shop --all --for 1h --reason repair --json
shown "paused by pause --all" '"repair"'
call "resume --all" jobs resume shop --all --skip-missed --json
left "paused after resume --all" '"repair"'
stop "$server"
measure "exit code" $?
