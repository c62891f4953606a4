-- Renewals of sessions with more than 256 leases. See functions.sql for the conventions.
--
-- Listing such a session's leases reads the whole table. So once session_track has listed them, the
-- session's row has their number and the sum of their tokens, and its own changes keep its revision.

-- session_change records that a session has received or released leases. p_names has the names that its
-- row may not list yet. p_held and p_tokens are added to the number of leases and the sum of tokens.
-- With p_answer, the caller passes the result on to the session's client; see session_track.
CREATE OR REPLACE FUNCTION {{schema}}.session_change(p_id text, p_names text[], p_held integer, p_tokens numeric, p_answer boolean)
RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
	listed text[];
	answer bigint;
	moved  boolean; -- to another page, because the server could not remove old versions
BEGIN
	UPDATE {{schema}}.session SET revision = revision + (held IS NULL)::integer,
		held = held + p_held, token_sum = token_sum + p_tokens, answers = answers + p_answer::integer,
		names = CASE WHEN p_names IS NULL OR names @> p_names THEN names
			WHEN cardinality(names) + cardinality(p_names) <= 256 THEN names || p_names END -- NULL stays NULL
	WHERE id = p_id AND NOT (journaling AND p_answer)
	RETURNING names, answers, p_answer AND (ctid::text::point)[0] <> (
		SELECT (was.ctid::text::point)[0] FROM {{schema}}.session was WHERE was.id = p_id)
	INTO listed, answer, moved;
	IF NOT FOUND THEN
		RETURN {{schema}}.journal_append(p_id, p_names, p_held, p_tokens);
	ELSIF moved THEN
		UPDATE {{schema}}.session SET journaling = true WHERE id = p_id AND {{schema}}.journal_allowed();
	END IF;
	IF cardinality(listed) > 32 AND random() * cardinality(listed) < 4 THEN -- the average cost does not depend on the number of names
		PERFORM {{schema}}.session_prune(p_id, listed);
	END IF;
	RETURN answer;
END $$;

-- session_track does what session_renew does. For a large session it also returns the number of leases.
--
-- Renewals and acquisitions number their answers. p_answer is the greatest number that the client has
-- seen, or 0 if it wants a new revision. If the row has a lower one, older data was restored. With
-- p_audit, the function reads the table of leases to find changes that were made by hand.
CREATE OR REPLACE FUNCTION {{schema}}.session_track(p_id text, p_known bigint, p_full boolean, p_answer bigint, p_audit boolean)
RETURNS TABLE (remaining bigint, revision bigint, complete boolean, names text[], tokens bigint[], held integer, answer bigint)
LANGUAGE plpgsql SET search_path = pg_catalog SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
	was   record;
	large boolean;
	stale boolean;
BEGIN
	PERFORM {{schema}}.session_settle(p_id);
	SELECT s.names IS NULL AS large, s.held, s.token_sum, s.answers INTO was FROM {{schema}}.session s WHERE s.id = p_id;
	large := FOUND AND was.large;
	stale := large AND (was.held IS NULL OR p_answer = 0 OR was.answers < p_answer);
	IF large AND p_audit AND NOT stale THEN
		SELECT count(*) <> was.held OR coalesce(sum(l.token), 0) <> was.token_sum INTO stale
		FROM {{schema}}.lease l WHERE l.session = p_id AND NOT l.free;
	END IF;
	IF stale THEN
		UPDATE {{schema}}.session s SET revision = random() * 2 ^ 52 WHERE s.id = p_id;
	END IF;
	SELECT * INTO remaining, revision, complete, names, tokens FROM {{schema}}.session_renew(p_id, p_known, p_full);
	IF NOT FOUND THEN
		RETURN;
	END IF;
	IF large THEN
		IF complete THEN
			SELECT count(*), coalesce(sum(t), 0) INTO was.held, was.token_sum FROM unnest(tokens) t;
		END IF;
		UPDATE {{schema}}.session s SET held = was.held, token_sum = was.token_sum, answers = greatest(s.answers, p_answer) + 1
		WHERE s.id = p_id AND s.names IS NULL RETURNING s.held, s.answers INTO held, answer;
	END IF;
	RETURN NEXT;
END $$;
