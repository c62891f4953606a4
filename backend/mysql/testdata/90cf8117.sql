DELIMITER //
SET group_concat_max_len = 65535
//
DROP PROCEDURE IF EXISTS simba_upgrade
//
CREATE PROCEDURE simba_upgrade() SQL SECURITY INVOKER
BEGIN
DECLARE v_objects TEXT CHARACTER SET ascii;
IF (SELECT COUNT(*) FROM (SELECT CAST(CONCAT('table ', table_name) AS CHAR) AS name FROM information_schema.tables WHERE table_schema = DATABASE() AND LEFT(table_name, 6) = 'simba_'
	UNION SELECT CAST(CONCAT('column ', table_name, '.', column_name) AS CHAR) FROM information_schema.columns WHERE table_schema = DATABASE() AND LEFT(table_name, 6) = 'simba_'
	UNION SELECT CAST(CONCAT('index ', table_name, '.', index_name) AS CHAR) FROM information_schema.statistics WHERE table_schema = DATABASE() AND LEFT(table_name, 6) = 'simba_'
	UNION SELECT CAST(CONCAT('constraint ', constraint_name) AS CHAR) FROM information_schema.check_constraints
		WHERE constraint_schema = DATABASE() AND constraint_name = 'simba_token') o WHERE name IN ('table simba_version', 'table simba_session')) = 2 THEN
IF EXISTS (SELECT 1 FROM simba_version WHERE version > 3)
	OR CAST(CONCAT('0', REGEXP_SUBSTR((SELECT table_comment FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name = 'simba_version'), '(?<=^Simba revision )[0-9]+')) AS UNSIGNED) > 7 THEN
	SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'simba: a newer version has installed these tables';
ELSEIF EXISTS (SELECT 1 FROM simba_version, simba_session
	WHERE version < 3 AND expires_at > TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6))) THEN
	SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'simba: stop the processes of the older version first; simba_session lists them';
END IF;
END IF;
SELECT COALESCE(GROUP_CONCAT(name), '') INTO v_objects FROM (SELECT CAST(CONCAT('table ', table_name) AS CHAR) AS name FROM information_schema.tables WHERE table_schema = DATABASE() AND LEFT(table_name, 6) = 'simba_'
	UNION SELECT CAST(CONCAT('column ', table_name, '.', column_name) AS CHAR) FROM information_schema.columns WHERE table_schema = DATABASE() AND LEFT(table_name, 6) = 'simba_'
	UNION SELECT CAST(CONCAT('index ', table_name, '.', index_name) AS CHAR) FROM information_schema.statistics WHERE table_schema = DATABASE() AND LEFT(table_name, 6) = 'simba_'
	UNION SELECT CAST(CONCAT('constraint ', constraint_name) AS CHAR) FROM information_schema.check_constraints
		WHERE constraint_schema = DATABASE() AND constraint_name = 'simba_token') o;
BEGIN
DECLARE EXIT HANDLER FOR 1142
	SELECT 'simba: this user cannot read grants on single procedures; if you have any, repeat them' AS warning
	FROM DUAL WHERE v_objects <> '';
SET @simba_callers = NULL;
SELECT GROUP_CONCAT(account) INTO @simba_callers FROM (SELECT DISTINCT CONCAT(QUOTE(user), IF(host = '', '', CONCAT('@', QUOTE(host)))) AS account FROM mysql.procs_priv WHERE db = DATABASE()
	AND LEFT(routine_name, 6) = 'simba_' AND FIND_IN_SET('Execute', proc_priv) AND CONCAT(user, '@', host) <> CURRENT_USER()) c;
END;
IF FIND_IN_SET('table simba_version', v_objects) = 0 THEN
CREATE TABLE simba_version (version INT NOT NULL PRIMARY KEY) ENGINE = InnoDB;
END IF;
IF FIND_IN_SET('table simba_session', v_objects) = 0 THEN
CREATE TABLE simba_session (
	id         VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin NOT NULL PRIMARY KEY,
	label      MEDIUMTEXT CHARACTER SET utf8mb4 NOT NULL,
	lease      BIGINT NOT NULL,
	expires_at BIGINT NOT NULL
) ENGINE = InnoDB;
END IF;
IF FIND_IN_SET('table simba_lease', v_objects) = 0 THEN
CREATE TABLE simba_lease (
	name    VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin NOT NULL PRIMARY KEY,
	session VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin,
	token   BIGINT NOT NULL -- the last fencing token of the name
) ENGINE = InnoDB;
END IF;
IF FIND_IN_SET('index simba_lease.held', v_objects) = 0 THEN
ALTER TABLE simba_lease ADD KEY held (session);
END IF;
IF FIND_IN_SET('column simba_lease.released', v_objects) = 0 THEN
-- A release does not change the column session, because that would change an index.
ALTER TABLE simba_lease ADD COLUMN released BOOLEAN NOT NULL DEFAULT FALSE;
END IF;
IF FIND_IN_SET('column simba_lease.queued', v_objects) = 0 THEN
-- simba_queue has rows of this name.
ALTER TABLE simba_lease ADD COLUMN queued BOOLEAN NOT NULL DEFAULT FALSE;
END IF;
IF FIND_IN_SET('constraint simba_token', v_objects) = 0 THEN
ALTER TABLE simba_lease ADD CONSTRAINT simba_token CHECK (token < 9007199254740992);
END IF;
IF FIND_IN_SET('table simba_note', v_objects) = 0 THEN
CREATE TABLE simba_note (
	name    VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin NOT NULL PRIMARY KEY,
	version BIGINT NOT NULL,
	note    BLOB NOT NULL -- in UTF-8
) ENGINE = InnoDB;
END IF;
IF FIND_IN_SET('table simba_queue', v_objects) = 0 THEN
CREATE TABLE simba_queue (
	name    VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
	place   BIGINT NOT NULL, -- the session with the lowest one is the next owner
	session VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
	PRIMARY KEY (name, place)
) ENGINE = InnoDB;
END IF;
IF FIND_IN_SET('index simba_queue.session', v_objects) = 0 THEN
ALTER TABLE simba_queue ADD UNIQUE KEY session (session, name);
END IF;
IF FIND_IN_SET('table simba_floor', v_objects) = 0 THEN
-- It has one row. No row that was deleted from simba_lease had a greater token.
CREATE TABLE simba_floor (
	id    INT NOT NULL PRIMARY KEY,
	token BIGINT NOT NULL,
	swept VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin NOT NULL -- simba_sweep continues after this name
) ENGINE = InnoDB;
END IF;
IF FIND_IN_SET('row of simba_floor', v_objects) = 0 THEN
INSERT IGNORE INTO simba_floor SELECT 1, COALESCE(MAX(token), 0), '' FROM simba_lease;
END IF;
IF FIND_IN_SET('table simba_sweep_pause', v_objects) = 0 THEN
-- It has at most one row.
CREATE TABLE simba_sweep_pause (
	id    INT NOT NULL PRIMARY KEY,
	calls BIGINT NOT NULL -- how many of the next calls of simba_sweep do nothing
) ENGINE = InnoDB;
END IF;
IF FIND_IN_SET('table simba_timed_note', v_objects) = 0 THEN
-- The notes that have a lifetime or were deleted. Older programs write only simba_note, so a row there
-- hides the row of the same name here.
CREATE TABLE simba_timed_note (
	name       VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin NOT NULL PRIMARY KEY,
	version    BIGINT NOT NULL,
	note       BLOB NOT NULL, -- in UTF-8
	expires_at BIGINT NOT NULL -- 0 if the note was deleted
) ENGINE = InnoDB;
END IF;
IF FIND_IN_SET('index simba_timed_note.expiry', v_objects) = 0 THEN
ALTER TABLE simba_timed_note ADD KEY expiry (expires_at);
END IF;
IF FIND_IN_SET('table simba_origin', v_objects) = 0 THEN
-- It has one row, by which clients notice a failover; see withhold.go.
CREATE TABLE simba_origin (
	id          INT NOT NULL PRIMARY KEY,
	server_id   BIGINT NOT NULL, -- of the last primary
	synchronous BOOLEAN NOT NULL, -- only v0.17 uses it
	lost_at     BIGINT NOT NULL -- when a client first found a replica promoted or a dump restored, or 0
) ENGINE = InnoDB;
END IF;
IF FIND_IN_SET('row of simba_origin', v_objects) = 0 THEN
INSERT IGNORE INTO simba_origin VALUES (1, @@global.server_id, FALSE, 0);
END IF;
END
//
CALL simba_upgrade()
//
SET @simba_grant = COALESCE(CONCAT('GRANT EXECUTE ON PROCEDURE simba_upgrade TO ', @simba_callers), 'DO 0')
//
PREPARE simba_grant FROM @simba_grant
//
EXECUTE simba_grant
//
DROP PROCEDURE simba_upgrade
//
DROP PROCEDURE IF EXISTS simba_pass_on
//
CREATE PROCEDURE simba_pass_on(p_name VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin) COMMENT 'Simba revision 6' SQL SECURITY INVOKER
BEGIN
	DECLARE v_owner, v_next VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin;
	DECLARE v_place BIGINT;
	DECLARE v_deleted BIGINT DEFAULT 0; -- places begin at 1
	DECLARE v_held BOOLEAN;

	SELECT IF(released, NULL, session) INTO v_owner FROM simba_lease WHERE name = p_name FOR UPDATE;
	SELECT COUNT(*) INTO v_held FROM simba_session WHERE id = v_owner;
	IF NOT v_held THEN
		SELECT q.place, q.session INTO v_place, v_next
		FROM simba_queue q FORCE INDEX (PRIMARY) STRAIGHT_JOIN simba_session s FORCE INDEX (PRIMARY) ON s.id = q.session
		WHERE q.name = p_name AND s.expires_at > TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) ORDER BY q.place LIMIT 1;
		REPEAT -- one row at a time, because a range would also lock the first row of the next name
			SELECT MIN(place) INTO v_deleted FROM simba_queue
			WHERE name = p_name AND place > v_deleted AND (v_place IS NULL OR place <= v_place);
			DELETE FROM simba_queue WHERE name = p_name AND place = v_deleted;
		UNTIL v_deleted IS NULL OR v_deleted = v_place END REPEAT;
		UPDATE simba_lease
		SET session = COALESCE(v_next, session), released = v_next IS NULL,
			token = IF(v_next IS NULL, token, GREATEST(token + 1, TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)))),
			queued = EXISTS (SELECT 1 FROM simba_queue WHERE name = p_name)
		WHERE name = p_name;
	END IF;
END
//
SET @simba_grant = COALESCE(CONCAT('GRANT EXECUTE ON PROCEDURE simba_pass_on TO ', @simba_callers), 'DO 0')
//
PREPARE simba_grant FROM @simba_grant
//
EXECUTE simba_grant
//
DROP PROCEDURE IF EXISTS simba_end
//
CREATE PROCEDURE simba_end(p_id VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin, p_only_expired BOOLEAN) COMMENT 'Simba revision 5' SQL SECURITY INVOKER
ending: BEGIN
	DECLARE v_name VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin DEFAULT '';
	DECLARE v_names TEXT CHARACTER SET ascii;
	DECLARE v_places LONGTEXT CHARACTER SET utf8mb4;
	DECLARE v_count INT;
	DECLARE v_until BIGINT DEFAULT 0;
	DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;

	IF NOT (CONCAT(@@read_only) IN ('0', 'OFF')) THEN SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1290, MESSAGE_TEXT = 'simba: read_only is on'; END IF;
	IF NOT p_only_expired THEN
		SELECT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) + LEAST(lease DIV 3, 5000000) DIV 2 INTO v_until FROM simba_session WHERE id = p_id;
	END IF;
	START TRANSACTION;
	DELETE FROM simba_session WHERE id = p_id AND (NOT p_only_expired OR expires_at <= TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)));
	IF ROW_COUNT() = 0 AND p_only_expired THEN -- a repeated close continues one that has failed
		COMMIT;
		LEAVE ending;
	END IF;
	passing: LOOP
		SELECT CONCAT(GROUP_CONCAT(name ORDER BY name), ','), COUNT(*) INTO v_names, v_count FROM (
			SELECT name FROM simba_lease FORCE INDEX (held)
			WHERE session = p_id AND name > v_name AND queued AND NOT released ORDER BY name LIMIT 100
		) part;
		WHILE v_names <> '' DO
			SET v_name = SUBSTRING_INDEX(v_names, ',', 1);
			SET v_names = SUBSTRING(v_names, LENGTH(v_name) + 2);
			CALL simba_pass_on(v_name);
		END WHILE;
		COMMIT;
		IF v_count < 100 OR TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) > v_until THEN
			LEAVE passing;
		END IF;
		START TRANSACTION;
	END LOOP;

	SET v_name = '';
	REPEAT
		SELECT CONCAT('[', GROUP_CONCAT('["', name, '",', place, ']' ORDER BY name), ']'), MAX(name), COUNT(*)
		INTO v_places, v_name, v_count FROM (
			SELECT name, place FROM simba_queue FORCE INDEX (session)
			WHERE session = p_id AND name > v_name ORDER BY name LIMIT 500
		) part;
		IF v_count > 0 THEN
			DELETE q FROM JSON_TABLE(v_places, '$[*]' COLUMNS (name VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin PATH '$[0]', place BIGINT PATH '$[1]')) n
				STRAIGHT_JOIN simba_queue q FORCE INDEX (PRIMARY) ON q.name = n.name AND q.place = n.place
			WHERE q.session = p_id;
		END IF;
	UNTIL v_count < 500 END REPEAT;
END
//
SET @simba_grant = COALESCE(CONCAT('GRANT EXECUTE ON PROCEDURE simba_end TO ', @simba_callers), 'DO 0')
//
PREPARE simba_grant FROM @simba_grant
//
EXECUTE simba_grant
//
DROP PROCEDURE IF EXISTS simba_open
//
CREATE PROCEDURE simba_open(p_id VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin, p_lease BIGINT, p_label MEDIUMTEXT CHARACTER SET utf8mb4) SQL SECURITY INVOKER
BEGIN
	DECLARE v_id VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin;
	DECLARE v_expired TEXT CHARACTER SET ascii;
	DECLARE v_unlocked BOOLEAN;

	IF NOT (CONCAT(@@read_only) IN ('0', 'OFF')) THEN SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1290, MESSAGE_TEXT = 'simba: read_only is on'; END IF;
	INSERT INTO simba_session (id, label, lease, expires_at)
	VALUES (p_id, p_label, p_lease, TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) + p_lease)
	ON DUPLICATE KEY UPDATE id = p_id;

	SELECT CONCAT(GROUP_CONCAT(id), ',') INTO v_expired FROM (
		(SELECT id, expires_at FROM simba_session WHERE id > p_id ORDER BY id LIMIT 64)
		UNION ALL (SELECT id, expires_at FROM simba_session WHERE id < p_id ORDER BY id LIMIT 64) LIMIT 64
	) s WHERE expires_at <= TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6));
	WHILE v_expired <> '' DO
		SET v_id = SUBSTRING_INDEX(v_expired, ',', 1);
		SET v_expired = SUBSTRING(v_expired, LENGTH(v_id) + 2);
		SELECT COUNT(*) INTO v_unlocked FROM simba_session WHERE id = v_id FOR UPDATE SKIP LOCKED;
		IF v_unlocked THEN
			CALL simba_end(v_id, TRUE);
		END IF;
	END WHILE;
END
//
SET @simba_grant = COALESCE(CONCAT('GRANT EXECUTE ON PROCEDURE simba_open TO ', @simba_callers), 'DO 0')
//
PREPARE simba_grant FROM @simba_grant
//
EXECUTE simba_grant
//
DROP PROCEDURE IF EXISTS simba_renew
//
CREATE PROCEDURE simba_renew(p_id VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin, p_known BIGINT, p_full BOOLEAN) SQL SECURITY INVOKER
BEGIN
	DECLARE v_lease, v_revision, v_count BIGINT;

	IF NOT (CONCAT(@@read_only) IN ('0', 'OFF')) THEN SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1290, MESSAGE_TEXT = 'simba: read_only is on'; END IF;
	-- This may set an earlier time, if the clock has been set back since the last renewal. Otherwise the session would
	-- outlive its process by the difference.
	UPDATE simba_session SET expires_at = TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) + lease WHERE id = p_id AND expires_at > TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6));
	IF ROW_COUNT() = 0 THEN
		CALL simba_end(p_id, TRUE); -- so it stays expired if the clock is set back later
	END IF;
	SELECT lease INTO v_lease FROM simba_session WHERE id = p_id;
	IF v_lease IS NOT NULL THEN
		-- A new lease has a greater token than those that the session has lost. So two sets of leases differ in their
		-- number or in the sum of their tokens. Without leases, each revision is new.
		SELECT CONV(CONCAT('1', LEFT(SHA2(CONCAT_WS(' ', COUNT(*), COALESCE(SUM(token), RAND()), SUM(CRC32(name))), 256), 14)), 16, 10), COUNT(*)
		INTO v_revision, v_count
		FROM simba_lease WHERE session = p_id AND NOT released;
		SELECT v_lease AS remaining, v_revision AS revision;
		IF p_full OR p_known <> v_revision THEN
			SELECT name, token FROM simba_lease WHERE session = p_id AND NOT released;
			IF v_count > 0 THEN -- a lease may have been granted after the UPDATE above
				UPDATE simba_session SET expires_at = expires_at + 1 WHERE id = p_id;
			END IF;
		END IF;
	END IF;
END
//
SET @simba_grant = COALESCE(CONCAT('GRANT EXECUTE ON PROCEDURE simba_renew TO ', @simba_callers), 'DO 0')
//
PREPARE simba_grant FROM @simba_grant
//
EXECUTE simba_grant
//
DROP PROCEDURE IF EXISTS simba_check_owners
//
CREATE PROCEDURE simba_check_owners(p_names LONGTEXT CHARACTER SET ascii) SQL SECURITY INVOKER
BEGIN
	DECLARE v_name VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin;
	DECLARE v_owner VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin;

	WHILE p_names <> '' DO
		SET v_name = SUBSTRING_INDEX(p_names, ',', 1), v_owner = NULL;
		SET p_names = SUBSTRING(p_names, LENGTH(v_name) + 2);
		SELECT s.id INTO v_owner
		FROM simba_lease l STRAIGHT_JOIN simba_session s FORCE INDEX (PRIMARY) ON s.id = l.session
		WHERE l.name = v_name AND NOT l.released AND s.expires_at NOT BETWEEN TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) + 1 AND TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) + s.lease + 1000000;
		IF v_owner IS NOT NULL THEN
			UPDATE simba_session SET expires_at = TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) + lease WHERE id = v_owner AND expires_at > TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) + lease;
			CALL simba_end(v_owner, TRUE);
		END IF;
	END WHILE;
END
//
SET @simba_grant = COALESCE(CONCAT('GRANT EXECUTE ON PROCEDURE simba_check_owners TO ', @simba_callers), 'DO 0')
//
PREPARE simba_grant FROM @simba_grant
//
EXECUTE simba_grant
//
DROP PROCEDURE IF EXISTS simba_acquire
//
CREATE PROCEDURE simba_acquire(p_session VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin, p_names LONGTEXT CHARACTER SET ascii, p_mode INT) SQL SECURITY INVOKER
acquire: BEGIN
	DECLARE v_rest LONGTEXT CHARACTER SET ascii DEFAULT p_names; -- the names that are not done
	DECLARE v_name VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin;
	DECLARE v_label MEDIUMTEXT CHARACTER SET utf8mb4;
	DECLARE v_owner VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin;
	DECLARE v_token, v_remaining, v_too_long, v_place BIGINT;
	DECLARE v_alive, v_found_own BOOLEAN DEFAULT FALSE;
	DECLARE v_released, v_queued, v_done BOOLEAN;
	DECLARE v_new INT DEFAULT 0; -- how many names had no row
	DECLARE v_begun BIGINT DEFAULT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6));
	DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;

	IF NOT (CONCAT(@@read_only) IN ('0', 'OFF')) THEN SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1290, MESSAGE_TEXT = 'simba: read_only is on'; END IF;
	-- This waits for a renewal that began in time and is not committed yet. If the session ends after this, the leases
	-- that it acquires are vacant.
	SELECT expires_at > TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) INTO v_alive FROM simba_session WHERE id = p_session LOCK IN SHARE MODE;
	IF NOT v_alive THEN
		CALL simba_end(p_session, TRUE);
		SELECT NULL, FALSE, 0, NULL, NULL, 0, FALSE;
		LEAVE acquire;
	END IF;

	IF LEFT(p_names, 1) = '[' THEN -- programs of version 1 send JSON
		SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'simba: this program is too old for the tables';
	END IF;

	START TRANSACTION;
	WHILE v_rest <> '' DO
		SET v_name = SUBSTRING_INDEX(v_rest, ',', 1), v_done = TRUE;
		UPDATE simba_lease SET session = p_session, released = FALSE, token = LAST_INSERT_ID(GREATEST(token + 1, TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6))))
		WHERE name = v_name AND released AND NOT queued AND p_mode < 3;
		IF ROW_COUNT() = 1 THEN
			SELECT v_name AS name, TRUE AS won, LAST_INSERT_ID() AS token, NULL AS holder, NULL AS label, 0 AS remaining, FALSE AS queued;
		ELSE
			SELECT l.session, l.token, l.released, l.queued, o.label, o.expires_at - TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)), o.lease + 1000000, q.place
			INTO v_owner, v_token, v_released, v_queued, v_label, v_remaining, v_too_long, v_place
			FROM (SELECT v_name AS name) n
				LEFT JOIN simba_lease l ON l.name = n.name
				LEFT JOIN simba_session o ON o.id = l.session AND NOT l.released
				LEFT JOIN simba_queue q ON q.session = p_session AND q.name = v_name;
			CASE
			WHEN v_owner = p_session AND NOT v_released THEN
				SELECT v_name, TRUE, v_token, NULL, NULL, 0, FALSE;
				SET v_found_own = TRUE;
			WHEN v_remaining NOT BETWEEN 1 AND v_too_long THEN
				ROLLBACK;
				CALL simba_check_owners(v_rest);
				SET v_rest = p_names, v_done = FALSE;
				START TRANSACTION;
			WHEN v_remaining > 0 AND p_mode = 2 THEN
				ROLLBACK;
				SET v_rest = p_names, v_done = FALSE, p_mode = 3; -- only look
				START TRANSACTION;
			WHEN v_remaining > 0 THEN -- another session holds the lease
				IF p_mode = 1 AND v_place IS NULL THEN
					SELECT COUNT(*) INTO v_done FROM simba_lease WHERE name = v_name AND token = v_token AND NOT released FOR UPDATE;
					IF v_done THEN
						INSERT IGNORE INTO simba_queue (name, place, session)
						SELECT v_name, COALESCE(MAX(place), 0) + 1, p_session FROM simba_queue WHERE name = v_name;
						UPDATE simba_lease SET queued = TRUE WHERE name = v_name;
					END IF;
				ELSEIF p_mode <> 1 AND v_place IS NOT NULL THEN
					DELETE FROM simba_queue WHERE name = v_name AND place = v_place AND session = p_session;
				END IF;
				IF v_done THEN
					SELECT v_name, FALSE, v_token, v_owner, v_label, v_remaining, p_mode = 1;
				END IF;
			WHEN v_queued OR NOT v_released THEN -- the lease is vacant, but was not released, or has a queue
				CALL simba_pass_on(v_name);
				SET v_done = FALSE;
			WHEN p_mode = 3 THEN
				SELECT v_name, FALSE, 0, NULL, NULL, 0, FALSE;
			ELSE
				-- There is no row. If another session deletes it now, this waits. So the floor is read after that.
				INSERT INTO simba_lease (name, session, token) VALUES (v_name, p_session, 0) ON DUPLICATE KEY UPDATE token = simba_lease.token;
				SET v_done = ROW_COUNT() = 1;
				IF v_done THEN
					UPDATE simba_lease SET token = LAST_INSERT_ID(GREATEST((SELECT token FROM simba_floor) + 1, TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)))) WHERE name = v_name;
					SELECT v_name, TRUE, LAST_INSERT_ID(), NULL, NULL, 0, FALSE;
					SET v_new = v_new + 1;
				END IF;
			END CASE;
		END IF;
		IF v_done THEN
			SET v_rest = SUBSTRING(v_rest, LENGTH(v_name) + 2);
		END IF;
	END WHILE;
	IF TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) > v_begun + 5000000 THEN
		SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1205, MESSAGE_TEXT = 'simba: the call waited too long for locks';
	END IF;
	IF NOT (CONCAT(@@read_only) IN ('0', 'OFF')) THEN SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1290, MESSAGE_TEXT = 'simba: read_only is on'; END IF;
	COMMIT;
	IF v_found_own THEN
		UPDATE simba_session SET expires_at = expires_at + 1 WHERE id = p_session;
		IF ROW_COUNT() = 0 THEN
			SELECT NULL, FALSE, 0, NULL, NULL, 0, FALSE;
		END IF;
	END IF;
	SET v_begun = TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)); -- otherwise a slow server would never have time left to sweep
	WHILE RAND() < v_new / 50 AND TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) < v_begun + 5000000 / 2 DO
		CALL simba_sweep();
		SET v_new = v_new - 50;
	END WHILE;
END
//
SET @simba_grant = COALESCE(CONCAT('GRANT EXECUTE ON PROCEDURE simba_acquire TO ', @simba_callers), 'DO 0')
//
PREPARE simba_grant FROM @simba_grant
//
EXECUTE simba_grant
//
DROP PROCEDURE IF EXISTS simba_release
//
CREATE PROCEDURE simba_release(p_session VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin, p_leases LONGTEXT CHARACTER SET ascii) SQL SECURITY INVOKER
BEGIN
	DECLARE v_lease VARCHAR(160) CHARACTER SET ascii;
	DECLARE v_name VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin;
	DECLARE v_token BIGINT;
	DECLARE v_begun BIGINT DEFAULT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6));
	DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;

	IF NOT (CONCAT(@@read_only) IN ('0', 'OFF')) THEN SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1290, MESSAGE_TEXT = 'simba: read_only is on'; END IF;
	START TRANSACTION;
	WHILE p_leases <> '' DO
		SET v_lease = SUBSTRING_INDEX(p_leases, ',', 1);
		SET v_name = SUBSTRING_INDEX(v_lease, ' ', 1), v_token = SUBSTRING_INDEX(v_lease, ' ', -1);
		UPDATE simba_lease SET released = TRUE
		WHERE name = v_name AND session = p_session AND token = v_token AND NOT released AND NOT queued;
		IF ROW_COUNT() = 0 THEN
			UPDATE simba_lease SET released = TRUE
			WHERE name = v_name AND session = p_session AND token = v_token AND NOT released;
			IF ROW_COUNT() = 1 THEN
				CALL simba_pass_on(v_name);
			END IF;
		END IF;
		SET p_leases = SUBSTRING(p_leases, LENGTH(v_lease) + 2);
	END WHILE;
	IF TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) > v_begun + 5000000 THEN
		SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1205, MESSAGE_TEXT = 'simba: the call waited too long for locks';
	END IF;
	COMMIT;
END
//
SET @simba_grant = COALESCE(CONCAT('GRANT EXECUTE ON PROCEDURE simba_release TO ', @simba_callers), 'DO 0')
//
PREPARE simba_grant FROM @simba_grant
//
EXECUTE simba_grant
//
DROP PROCEDURE IF EXISTS simba_look
//
CREATE PROCEDURE simba_look(p_names LONGTEXT CHARACTER SET utf8mb4) SQL SECURITY INVOKER
BEGIN
	SELECT l.name, l.token, s.id AS holder, s.label, COALESCE(s.expires_at - TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)), 0) AS remaining
	FROM JSON_TABLE(p_names, '$[*]' COLUMNS (name VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin PATH '$')) n
		STRAIGHT_JOIN simba_lease l FORCE INDEX (PRIMARY) ON l.name = n.name
		LEFT JOIN simba_session s FORCE INDEX (PRIMARY) ON s.id = l.session AND NOT l.released AND s.expires_at > TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6));
END
//
SET @simba_grant = COALESCE(CONCAT('GRANT EXECUTE ON PROCEDURE simba_look TO ', @simba_callers), 'DO 0')
//
PREPARE simba_grant FROM @simba_grant
//
EXECUTE simba_grant
//
DROP PROCEDURE IF EXISTS simba_poll
//
CREATE PROCEDURE simba_poll(p_session VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin, p_names LONGTEXT CHARACTER SET utf8mb4) COMMENT 'Simba revision 5' SQL SECURITY INVOKER
BEGIN
	DECLARE v_now BIGINT DEFAULT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)); -- once is enough, because the query waits for no row
	DECLARE v_few BOOLEAN DEFAULT JSON_LENGTH(p_names) <= 16;

	SELECT n.name, COALESCE(l.token, 0) AS token, COALESCE(s.id, '') AS holder, COALESCE(s.expires_at - v_now, 0) AS remaining,
		CASE WHEN q.place IS NULL THEN 0
			WHEN v_few AND ABS(v_now - l.token) < 60000000
			THEN (SELECT COUNT(*) FROM simba_queue b WHERE b.name = q.name AND b.place <= q.place)
			ELSE GREATEST(1, COALESCE(2 + q.place - (
				SELECT b.place FROM simba_queue b FORCE INDEX (PRIMARY) WHERE b.name = q.name ORDER BY b.name, b.place LIMIT 1, 1
			), 1))
		END AS place,
		GREATEST(v_now - COALESCE(l.token, 0), 0) AS held_for
	FROM JSON_TABLE(p_names, '$[*]' COLUMNS (name VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin PATH '$')) n
		LEFT JOIN simba_lease l FORCE INDEX (PRIMARY) ON l.name = n.name
		LEFT JOIN simba_session s FORCE INDEX (PRIMARY) ON s.id = l.session AND NOT l.released AND s.expires_at > v_now
		LEFT JOIN simba_queue q FORCE INDEX (session) ON q.session = p_session AND q.name = n.name;
END
//
SET @simba_grant = COALESCE(CONCAT('GRANT EXECUTE ON PROCEDURE simba_poll TO ', @simba_callers), 'DO 0')
//
PREPARE simba_grant FROM @simba_grant
//
EXECUTE simba_grant
//
DROP PROCEDURE IF EXISTS simba_held
//
CREATE PROCEDURE simba_held() SQL SECURITY INVOKER
BEGIN
	SELECT l.name, l.token, s.id AS holder, s.label, s.expires_at - TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) AS remaining
	FROM simba_lease l FORCE INDEX (PRIMARY) STRAIGHT_JOIN simba_session s FORCE INDEX (PRIMARY) ON s.id = l.session
	WHERE NOT l.released AND s.expires_at > TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) ORDER BY l.name;
END
//
SET @simba_grant = COALESCE(CONCAT('GRANT EXECUTE ON PROCEDURE simba_held TO ', @simba_callers), 'DO 0')
//
PREPARE simba_grant FROM @simba_grant
//
EXECUTE simba_grant
//
DROP PROCEDURE IF EXISTS simba_notes_read
//
CREATE PROCEDURE simba_notes_read(p_names LONGTEXT CHARACTER SET utf8mb4) SQL SECURITY INVOKER
BEGIN
	IF NOT (CONCAT(@@read_only) IN ('0', 'OFF')) THEN SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1290, MESSAGE_TEXT = 'simba: read_only is on'; END IF;
	SELECT n.name, COALESCE(p.version, t.version, 0) AS version, COALESCE(p.note, t.note, '') AS note, IF(p.name IS NULL, t.expires_at - TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)), NULL) AS remaining FROM JSON_TABLE(p_names, '$[*]' COLUMNS (name VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin PATH '$')) n LEFT JOIN simba_note p FORCE INDEX (PRIMARY) ON p.name = n.name LEFT JOIN simba_timed_note t FORCE INDEX (PRIMARY) ON t.name = n.name;
END
//
SET @simba_grant = COALESCE(CONCAT('GRANT EXECUTE ON PROCEDURE simba_notes_read TO ', @simba_callers), 'DO 0')
//
PREPARE simba_grant FROM @simba_grant
//
EXECUTE simba_grant
//
DROP PROCEDURE IF EXISTS simba_notes_list
//
CREATE PROCEDURE simba_notes_list(p_prefix VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin, p_after VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin, p_permanent BOOLEAN, p_limit INT) SQL SECURITY INVOKER
BEGIN
	DECLARE v_end VARCHAR(129) CHARACTER SET ascii COLLATE ascii_bin DEFAULT CONCAT(p_prefix, '~');

	IF NOT (CONCAT(@@read_only) IN ('0', 'OFF')) THEN SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1290, MESSAGE_TEXT = 'simba: read_only is on'; END IF;
	SELECT n.name, COALESCE(p.version, t.version, 0) AS version, COALESCE(p.note, t.note, '') AS note, IF(p.name IS NULL, t.expires_at - TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)), NULL) AS remaining FROM (
		(SELECT name FROM simba_note WHERE name > p_after AND name >= p_prefix AND name < v_end ORDER BY name LIMIT p_limit)
		UNION (SELECT name FROM simba_timed_note FORCE INDEX (PRIMARY)
			WHERE NOT p_permanent AND name > p_after AND name >= p_prefix AND name < v_end ORDER BY name LIMIT p_limit)
		ORDER BY name LIMIT p_limit
	) n LEFT JOIN simba_note p FORCE INDEX (PRIMARY) ON p.name = n.name LEFT JOIN simba_timed_note t FORCE INDEX (PRIMARY) ON t.name = n.name;
END
//
SET @simba_grant = COALESCE(CONCAT('GRANT EXECUTE ON PROCEDURE simba_notes_list TO ', @simba_callers), 'DO 0')
//
PREPARE simba_grant FROM @simba_grant
//
EXECUTE simba_grant
//
DROP PROCEDURE IF EXISTS simba_notes_write
//
CREATE PROCEDURE simba_notes_write(p_session VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin, p_writes LONGBLOB, OUT p_alive BOOLEAN) SQL SECURITY INVOKER
BEGIN
	DECLARE v_at INT DEFAULT 1;
	-- The next part of p_writes, from v_at on. Each use of p_writes copies all of it, which can be a megabyte.
	DECLARE v_part LONGBLOB DEFAULT LEFT(p_writes, 16384);
	DECLARE v_head VARCHAR(200) CHARACTER SET ascii;
	DECLARE v_name VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin;
	DECLARE v_token, v_version, v_lifetime, v_length, v_permanent, v_timed BIGINT;
	DECLARE v_release, v_held, v_queued BOOLEAN;
	DECLARE v_writes, v_changed BOOLEAN DEFAULT FALSE;
	DECLARE v_begun BIGINT DEFAULT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6));
	DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;

	START TRANSACTION;
	WHILE LENGTH(v_part) > 0 DO
		SET v_head = LEFT(v_part, 200), v_held = FALSE;
		SET v_name = RTRIM(LEFT(v_head, 128)), v_token = SUBSTRING(v_head, 129, 20), v_version = SUBSTRING(v_head, 149, 20),
			v_lifetime = SUBSTRING(v_head, 169, 20), v_release = SUBSTRING(v_head, 189, 1), v_length = SUBSTRING(v_head, 190);
		IF LENGTH(v_part) < 400 + v_length THEN -- it must have this write and the next head
			SET v_part = SUBSTRING(p_writes, v_at, 16384 + v_length);
		END IF;
		SELECT COALESCE(session = p_session AND token = v_token AND NOT released, FALSE), queued INTO v_held, v_queued
		FROM simba_lease WHERE name = v_name FOR UPDATE;
		SELECT p.version, t.version INTO v_permanent, v_timed FROM (SELECT v_name AS name) n LEFT JOIN simba_note p FORCE INDEX (PRIMARY) ON p.name = n.name LEFT JOIN simba_timed_note t FORCE INDEX (PRIMARY) ON t.name = n.name;
		IF NOT v_held THEN
			SELECT v_name, NULL, NULL;
		ELSEIF v_version <= COALESCE(v_permanent, v_timed, 0) THEN
			SELECT v_name, COALESCE(p.version, t.version, 0), COALESCE(p.note, IF(t.expires_at > TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)), t.note, NULL))
			FROM (SELECT v_name AS name) n LEFT JOIN simba_note p FORCE INDEX (PRIMARY) ON p.name = n.name LEFT JOIN simba_timed_note t FORCE INDEX (PRIMARY) ON t.name = n.name;
		ELSEIF v_lifetime = 0 THEN
			INSERT INTO simba_note (name, version, note) VALUES (v_name, v_version, SUBSTRING(v_part, 201, v_length))
			ON DUPLICATE KEY UPDATE version = v_version, note = VALUES(note);
			IF v_timed IS NOT NULL THEN
				DELETE FROM simba_timed_note WHERE name = v_name;
			END IF;
			SET v_changed = TRUE;
		ELSE
			INSERT INTO simba_timed_note (name, version, note, expires_at)
			VALUES (v_name, v_version, SUBSTRING(v_part, 201, v_length), IF(v_lifetime < 0, 0, TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) + v_lifetime))
			ON DUPLICATE KEY UPDATE version = v_version, note = VALUES(note), expires_at = VALUES(expires_at);
			IF v_permanent IS NOT NULL THEN
				DELETE FROM simba_note WHERE name = v_name;
			END IF;
			SET v_changed = TRUE;
		END IF;
		IF v_held AND v_release THEN
			UPDATE simba_lease SET released = TRUE WHERE name = v_name;
			IF v_queued THEN
				CALL simba_pass_on(v_name);
			END IF;
		END IF;
		SET v_at = v_at + 200 + v_length, v_part = SUBSTRING(v_part, 201 + v_length), v_writes = v_writes OR v_version > 0;
	END WHILE;
	IF TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) > v_begun + 5000000 THEN
		SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1205, MESSAGE_TEXT = 'simba: the call waited too long for locks';
	END IF;
	IF NOT (CONCAT(@@read_only) IN ('0', 'OFF')) THEN SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1290, MESSAGE_TEXT = 'simba: read_only is on'; END IF;
	-- If the session has ended meanwhile, a sweep may have removed a version that would have refused a write.
	SELECT COUNT(*) INTO p_alive FROM simba_session WHERE id = p_session;
	IF p_alive THEN
		COMMIT;
		IF v_writes AND NOT v_changed THEN
			UPDATE simba_session SET expires_at = expires_at + 1 WHERE id = p_session;
			SET p_alive = ROW_COUNT() > 0;
		END IF;
	ELSE
		ROLLBACK;
	END IF;
END
//
SET @simba_grant = COALESCE(CONCAT('GRANT EXECUTE ON PROCEDURE simba_notes_write TO ', @simba_callers), 'DO 0')
//
PREPARE simba_grant FROM @simba_grant
//
EXECUTE simba_grant
//
DROP PROCEDURE IF EXISTS simba_notes_exchange
//
CREATE PROCEDURE simba_notes_exchange(p_session VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin, p_writes LONGBLOB, p_release LONGTEXT CHARACTER SET ascii,
	p_acquire LONGTEXT CHARACTER SET ascii, p_mode INT, p_read LONGTEXT CHARACTER SET utf8mb4) SQL SECURITY INVOKER
BEGIN
	DECLARE v_alive BOOLEAN DEFAULT FALSE;

	IF NOT (CONCAT(@@read_only) IN ('0', 'OFF')) THEN SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1290, MESSAGE_TEXT = 'simba: read_only is on'; END IF;
	-- This waits for a renewal that began in time and is not committed yet.
	SELECT expires_at > TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) INTO v_alive FROM simba_session WHERE id = p_session LOCK IN SHARE MODE;
	IF NOT v_alive THEN
		CALL simba_end(p_session, TRUE);
	ELSEIF LENGTH(p_writes) > 0 THEN
		CALL simba_notes_write(p_session, p_writes, v_alive);
	END IF;
	SELECT v_alive AS alive;
	IF v_alive AND p_release <> '' THEN
		CALL simba_release(p_session, p_release);
	END IF;
	IF v_alive AND p_acquire <> '' THEN
		CALL simba_acquire(p_session, p_acquire, p_mode);
	END IF;
	IF v_alive AND p_read <> '[]' THEN
		CALL simba_notes_read(p_read);
	END IF;
END
//
SET @simba_grant = COALESCE(CONCAT('GRANT EXECUTE ON PROCEDURE simba_notes_exchange TO ', @simba_callers), 'DO 0')
//
PREPARE simba_grant FROM @simba_grant
//
EXECUTE simba_grant
//
DROP PROCEDURE IF EXISTS simba_notes_sweep
//
CREATE PROCEDURE simba_notes_sweep(p_limit INT) SQL SECURITY INVOKER
BEGIN
	DECLARE v_names, v_owners LONGTEXT CHARACTER SET ascii;
	DECLARE v_name VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin;
	DECLARE v_found, v_gone, v_held INT;
	DECLARE v_deleted INT DEFAULT 0;
	DECLARE v_now BIGINT DEFAULT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6));
	DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;

	IF NOT (CONCAT(@@read_only) IN ('0', 'OFF')) THEN SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1290, MESSAGE_TEXT = 'simba: read_only is on'; END IF;
	SELECT CONCAT(GROUP_CONCAT(name), ','), CONCAT(GROUP_CONCAT(IF(expired, name, NULL)), ','), COUNT(*) INTO v_names, v_owners, v_found FROM (
		SELECT t.name, s.id IS NOT NULL AS expired FROM simba_timed_note t FORCE INDEX (expiry)
			LEFT JOIN simba_lease l FORCE INDEX (PRIMARY) ON l.name = t.name AND NOT l.released
			LEFT JOIN simba_session s FORCE INDEX (PRIMARY) ON s.id = l.session
		WHERE t.expires_at <= v_now AND (s.id IS NULL OR s.expires_at <= v_now) ORDER BY t.expires_at LIMIT p_limit
	) gone;
	CALL simba_check_owners(v_owners); -- ends them, so that no late renewal revives them

	START TRANSACTION;
	WHILE v_names <> '' AND TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) < v_now + 5000000 / 10 DO
		SET v_name = SUBSTRING_INDEX(v_names, ',', 1);
		SET v_names = SUBSTRING(v_names, LENGTH(v_name) + 2);
		SELECT COUNT(*) INTO v_gone FROM simba_timed_note FORCE INDEX (PRIMARY) WHERE name = v_name AND expires_at <= v_now FOR UPDATE SKIP LOCKED;
		SELECT COUNT(*) INTO v_held FROM simba_lease l STRAIGHT_JOIN simba_session s FORCE INDEX (PRIMARY) ON s.id = l.session
		WHERE l.name = v_name AND NOT l.released;
		IF v_gone AND NOT v_held THEN
			DELETE FROM simba_timed_note WHERE name = v_name;
			SET v_deleted = v_deleted + 1;
		END IF;
	END WHILE;
	COMMIT;
	SELECT COALESCE(v_names, '') <> '' OR v_found = p_limit AND v_deleted > 0 AS more;
END
//
SET @simba_grant = COALESCE(CONCAT('GRANT EXECUTE ON PROCEDURE simba_notes_sweep TO ', @simba_callers), 'DO 0')
//
PREPARE simba_grant FROM @simba_grant
//
EXECUTE simba_grant
//
DROP PROCEDURE IF EXISTS simba_exchange
//
CREATE PROCEDURE simba_exchange(p_session VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin, p_changes LONGTEXT CHARACTER SET utf8mb4, p_count INT)
SQL SECURITY INVOKER
BEGIN
	DECLARE v_begun BIGINT DEFAULT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)); -- also the new token
	DECLARE v_new, v_done INT;
	DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN ROLLBACK; RESIGNAL; END;

	IF NOT (CONCAT(@@read_only) IN ('0', 'OFF')) THEN SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1290, MESSAGE_TEXT = 'simba: read_only is on'; END IF;
	START TRANSACTION;
	-- The assignments take effect in their order, and released = 2 marks a lease that is being acquired.
	-- The session '' marks a row that was inserted for a lease which does not exist.
	INSERT INTO simba_lease (name, session, token, released)
	SELECT id, IF(held = 0, p_session, ''), IF(held = 0, v_begun, held), held > 0
	FROM JSON_TABLE(p_changes, '$[*]' COLUMNS (id VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin PATH '$[0]', held BIGINT PATH '$[1]')) n
	ON DUPLICATE KEY UPDATE
		released = CASE WHEN queued THEN released
			WHEN VALUES(released) THEN released OR session <=> p_session AND token = VALUES(token)
			WHEN released AND token < v_begun THEN 2 ELSE released END,
		session = IF(released = 2, p_session, session), token = IF(released = 2, v_begun, token), released = released = 1;
	SET v_new = 2 * p_count - ROW_COUNT(); -- an update counts twice
	-- The insertion has waited for a session that deletes one of the rows. So the floor is read after that.
	SELECT COUNT(*) INTO v_done
	FROM JSON_TABLE(p_changes, '$[*]' COLUMNS (id VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin PATH '$[0]', held BIGINT PATH '$[1]')) n STRAIGHT_JOIN simba_lease l FORCE INDEX (PRIMARY) ON l.name = n.id
	WHERE l.session = p_session AND l.released = (n.held > 0) AND l.token = IF(n.held = 0, v_begun, n.held);
	SELECT IF(COUNT(*), v_done, 0) INTO v_done FROM simba_floor f, simba_session s
	WHERE f.token < v_begun AND s.id = p_session AND s.expires_at > TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6));
	IF TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) > v_begun + 5000000 THEN
		SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1205, MESSAGE_TEXT = 'simba: the call waited too long for locks';
	END IF;
	IF NOT (CONCAT(@@read_only) IN ('0', 'OFF')) THEN SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1290, MESSAGE_TEXT = 'simba: read_only is on'; END IF;
	IF v_done = p_count THEN
		COMMIT;
		SELECT v_begun AS token;
		SET v_begun = TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)); -- otherwise a slow server would never have time left to sweep
		WHILE RAND() < v_new / 50 AND TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) < v_begun + 5000000 / 2 DO
			CALL simba_sweep();
			SET v_new = v_new - 50;
		END WHILE;
	ELSE
		ROLLBACK;
	END IF;
END
//
SET @simba_grant = COALESCE(CONCAT('GRANT EXECUTE ON PROCEDURE simba_exchange TO ', @simba_callers), 'DO 0')
//
PREPARE simba_grant FROM @simba_grant
//
EXECUTE simba_grant
//
DROP PROCEDURE IF EXISTS simba_sweep
//
CREATE PROCEDURE simba_sweep() SQL SECURITY INVOKER
sweep: BEGIN
	DECLARE v_from, v_to, v_name VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin;
	DECLARE v_vacant LONGTEXT CHARACTER SET ascii;
	DECLARE v_free LONGTEXT CHARACTER SET utf8mb4;
	DECLARE v_token, v_begun, v_took BIGINT;
	DECLARE EXIT HANDLER FOR SQLEXCEPTION ROLLBACK; -- a later sweep deletes the rows

	BEGIN
		DECLARE EXIT HANDLER FOR 1142 BEGIN END; -- a user without a grant on this table never skips
		UPDATE simba_sweep_pause SET calls = calls - 1 WHERE calls > 0;
		IF ROW_COUNT() > 0 THEN
			LEAVE sweep;
		END IF;
	END;

	SELECT swept, TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) INTO v_from, v_begun FROM simba_floor;
	SELECT IF(COUNT(*) = 200, MAX(name), NULL), CONCAT(GROUP_CONCAT(IF(vacant, name, NULL)), ',') INTO v_to, v_vacant
	FROM (
		SELECT l.name, s.id IS NULL AND (l.queued OR NOT l.released) AS vacant
		FROM simba_lease l FORCE INDEX (PRIMARY)
			LEFT JOIN simba_session s FORCE INDEX (PRIMARY) ON s.id = l.session AND NOT l.released
		WHERE l.name > v_from ORDER BY l.name LIMIT 200
	) part;
	SET v_took = TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) - v_begun;

	-- Leases whose owners have ended become free, or belong to a session that waits. simba_pass_on
	-- looks for the owner after it has locked the lease: a new session may have acquired it since.
	WHILE v_vacant <> '' DO
		UPDATE simba_floor SET swept = COALESCE(v_to, ''); -- even if a locked lease ends this call
		SET v_name = SUBSTRING_INDEX(v_vacant, ',', 1);
		SET v_vacant = SUBSTRING(v_vacant, LENGTH(v_name) + 2);
		START TRANSACTION;
		CALL simba_pass_on(v_name);
		COMMIT;
	END WHILE;

	START TRANSACTION;
	SET v_begun = TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6));
	SELECT CONCAT('[', GROUP_CONCAT(JSON_QUOTE(name)), ']'), MAX(token) INTO v_free, v_token
	FROM simba_lease FORCE INDEX (PRIMARY) -- '~' comes after all names
	WHERE name > v_from AND name <= COALESCE(v_to, '~') AND released AND NOT queued FOR UPDATE SKIP LOCKED;
	SET v_took = LEAST(v_took, TIMESTAMPDIFF(MICROSECOND, '1970-01-01', SYSDATE(6)) - v_begun);
	UPDATE simba_floor SET token = GREATEST(token, COALESCE(v_token, 0)), swept = COALESCE(v_to, '');
	DELETE l FROM JSON_TABLE(COALESCE(v_free, '[]'), '$[*]' COLUMNS (name VARCHAR(128) CHARACTER SET ascii COLLATE ascii_bin PATH '$')) n
		STRAIGHT_JOIN simba_lease l FORCE INDEX (PRIMARY) ON l.name = n.name;
	COMMIT;

	IF v_to IS NULL AND v_took >= 1000 THEN
		INSERT INTO simba_sweep_pause VALUES (1, v_took DIV 1000) ON DUPLICATE KEY UPDATE calls = VALUES(calls);
	END IF;
END
//
SET @simba_grant = COALESCE(CONCAT('GRANT EXECUTE ON PROCEDURE simba_sweep TO ', @simba_callers), 'DO 0')
//
PREPARE simba_grant FROM @simba_grant
//
EXECUTE simba_grant
//
DROP PROCEDURE IF EXISTS simba_note_keep
//
START TRANSACTION
//
DELETE FROM simba_version
//
INSERT INTO simba_version VALUES (3)
//
COMMIT
//
ALTER TABLE simba_version COMMENT 'Simba revision 7, oldest client 2'
//
DELIMITER ;
