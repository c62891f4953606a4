-- The procedures for the keys of rate limits. The rules at the top of procedures.sql apply. No other procedure
-- uses these, or simba_rate_tally: grants that were written for an earlier revision may lack them.
--
-- simba_rate_tally_count applies backend.Count.Apply to each key; see encodeCounts in count.go. It returns a row for
-- each key that the table has: the name, the calls counted, and the tally after that, in microseconds. count_rule.go
-- has the rule. p_writer is a new random number.
CREATE PROCEDURE simba_rate_tally_count(p_writer BIGINT, p_counts LONGTEXT CHARACTER SET utf8mb4, p_refunds BOOLEAN) SQL SECURITY INVOKER
BEGIN
	DECLARE v_now BIGINT DEFAULT {{utc}};
	DECLARE v_latest BIGINT DEFAULT v_now + {{timeout}};
	DECLARE v_begun BIGINT DEFAULT {{now}};
	DECLARE v_known LONGBLOB;
	DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;

	START TRANSACTION;
	IF p_refunds THEN -- a refund must not insert a row
		SELECT GROUP_CONCAT(name) INTO v_known FROM JSON_TABLE(p_counts, {{count_list}}) c
			STRAIGHT_JOIN simba_rate_tally FORCE INDEX (PRIMARY) ON name = c.id WHERE c.calls < 0;
	END IF;
	INSERT INTO simba_rate_tally (name, used, since, forget_at, remove_at, writer, counted)
	SELECT id, if_new, v_now, v_now + (if_new * step + 999) DIV 1000, v_now + if_new * step DIV 1000 + 60000000, p_writer, if_new
	FROM JSON_TABLE(p_counts, {{count_list}}) c WHERE if_new > 0 OR FIND_IN_SET(id, v_known)
	ON DUPLICATE KEY UPDATE {{count_rule}};
	IF {{now}} > v_begun + {{timeout}} THEN
		SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1205, MESSAGE_TEXT = 'simba: the call waited too long for locks';
	END IF;
	{{check_writable}};
	SELECT name, IF(writer = p_writer, counted, 0), used, v_now - since, forget_at - GREATEST(v_now, since)
	FROM JSON_TABLE(p_counts, '$[*]' COLUMNS (id {{key_type}} PATH '$[0]')) c STRAIGHT_JOIN simba_rate_tally FORCE INDEX (PRIMARY) ON name = c.id;
	COMMIT;
END
//
-- simba_rate_tally_count_one does the same for one count whose if_new is above zero, without the cost of JSON. It
-- returns no row if the key was new. Its parameters have the names that the rule uses.
CREATE PROCEDURE simba_rate_tally_count_one(p_writer BIGINT, id {{key_type}}, calls BIGINT, size BIGINT, step BIGINT,
	burst BIGINT, ahead BIGINT, if_new BIGINT) SQL SECURITY INVOKER
BEGIN
	DECLARE v_now BIGINT DEFAULT {{utc}};
	DECLARE v_latest BIGINT DEFAULT v_now + {{timeout}};
	DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;

	{{check_writable}};
	START TRANSACTION;
	INSERT INTO simba_rate_tally (name, used, since, forget_at, remove_at, writer, counted)
	VALUES (id, if_new, v_now, v_now + (if_new * step + 999) DIV 1000, v_now + if_new * step DIV 1000 + 60000000, p_writer, if_new)
	ON DUPLICATE KEY UPDATE {{count_rule}};
	IF ROW_COUNT() <> 1 THEN
		SELECT name, IF(writer = p_writer, counted, 0), used, v_now - since, forget_at - GREATEST(v_now, since) FROM simba_rate_tally WHERE name = id;
	END IF;
	COMMIT;
END
//
-- simba_rate_tally_sweep removes up to p_limit keys that are forgotten, and returns whether there may be more. It skips
-- the rows that are locked.
CREATE PROCEDURE simba_rate_tally_sweep(p_limit INT) SQL SECURITY INVOKER
BEGIN
	DECLARE v_now BIGINT DEFAULT {{utc}};
	DECLARE v_names LONGTEXT CHARACTER SET utf8mb4;
	DECLARE v_found INT;
	DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;

	{{check_writable}};
	START TRANSACTION;
	SELECT CONCAT('["', GROUP_CONCAT(name SEPARATOR '","'), '"]'), COUNT(*) INTO v_names, v_found FROM (
		SELECT name FROM simba_rate_tally FORCE INDEX (removal) WHERE remove_at <= v_now AND forget_at <= v_now
		ORDER BY remove_at LIMIT p_limit FOR UPDATE SKIP LOCKED
	) due;
	IF v_found > 0 THEN
		DELETE r FROM JSON_TABLE(v_names, '$[*]' COLUMNS (id {{key_type}} PATH '$')) n
			STRAIGHT_JOIN simba_rate_tally r FORCE INDEX (PRIMARY) ON r.name = n.id;
	END IF;
	COMMIT;
	SELECT v_found = p_limit AS more;
END
//
