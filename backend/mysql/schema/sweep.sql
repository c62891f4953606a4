-- The removal of free names. The rules at the top of procedures.sql apply.
--
-- simba_sweep deletes the rows of free leases among the next 200 rows. First it raises the floor,
-- so that the next token of a deleted name is greater than the last one. simba_acquire and
-- simba_exchange call it once for every 50 new rows. So there are never many more rows than leases
-- that are held.
--
-- While a backup keeps a snapshot, InnoDB keeps the deleted rows, and a scan passes over them. So
-- one call is skipped for each millisecond that the scan took, which bounds the cost of a new row.
-- The shorter of two scans counts, because a busy server can delay one. Only the scan that reaches
-- the end of the table causes a pause, so the sweeps keep up however slow the server is.
CREATE PROCEDURE simba_sweep() SQL SECURITY INVOKER
sweep: BEGIN
	DECLARE v_from, v_to, v_name {{name_type}};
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

	SELECT swept, {{now}} INTO v_from, v_begun FROM simba_floor;
	SELECT IF(COUNT(*) = 200, MAX(name), NULL), CONCAT(GROUP_CONCAT(IF(vacant, name, NULL)), ',') INTO v_to, v_vacant
	FROM (
		SELECT l.name, s.id IS NULL AND (l.queued OR NOT l.released) AS vacant
		FROM simba_lease l FORCE INDEX (PRIMARY)
			LEFT JOIN simba_session s FORCE INDEX (PRIMARY) ON s.id = l.session AND NOT l.released
		WHERE l.name > v_from ORDER BY l.name LIMIT 200
	) part;
	SET v_took = {{now}} - v_begun;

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
	SET v_begun = {{now}};
	SELECT CONCAT('[', GROUP_CONCAT(JSON_QUOTE(name)), ']'), MAX(token) INTO v_free, v_token
	FROM simba_lease FORCE INDEX (PRIMARY) -- '~' comes after all names
	WHERE name > v_from AND name <= COALESCE(v_to, '~') AND released AND NOT queued FOR UPDATE SKIP LOCKED;
	SET v_took = LEAST(v_took, {{now}} - v_begun);
	UPDATE simba_floor SET token = GREATEST(token, COALESCE(v_token, 0)), swept = COALESCE(v_to, '');
	DELETE l FROM JSON_TABLE(COALESCE(v_free, '[]'), {{name_list}}) n
		STRAIGHT_JOIN simba_lease l FORCE INDEX (PRIMARY) ON l.name = n.name;
	COMMIT;

	IF v_to IS NULL AND v_took >= 1000 THEN
		INSERT INTO simba_sweep_pause VALUES (1, v_took DIV 1000) ON DUPLICATE KEY UPDATE calls = VALUES(calls);
	END IF;
END
//
