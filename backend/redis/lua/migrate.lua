-- Records the format, and since when this server withholds grants. It ends that time only if the
-- caller declares the namespace new, and nothing shows an earlier use.
-- ARGV: 1 for a dry run, 1 to declare the namespace new, the default lease duration, max_lease or 0.
-- Returns the steps, and for how long the server still withholds grants from a session of that duration.
local dry_run, is_new = ARGV[1] == '1', ARGV[2] == '1'
local refusal = check_format(dry_run)
if refusal then return refusal end
local steps = {}
if not is_recorded then steps[1] = 'record format ' .. FORMAT .. ', revision ' .. REVISION end
if not is_fenced and not has_format1 then steps[#steps + 1] = 'lock out processes of format 1' end
if not dry_run then install_format() end
local granted_before = redis.call('HGET', LEASES, '#granting')
if is_granting(granted_before) then return {steps, 0} end

local withheld, _, inherited, server = plan_withholding(tonumber(ARGV[3]), tonumber(ARGV[4]))
local was_used = granted_before or inherited > 0 and not has_format1 -- the conversion removes those sessions
if not is_new or was_used then
  if not dry_run and not first_seen(server) then
    redis.call('HSET', META, 'seen', to_text(now), 'seen_by', describe_withholding(server))
  end
  return {steps, math.max(withheld, 0)}
end
steps[#steps + 1] = 'declare the namespace new, so that it grants leases immediately'
if not dry_run then
  withheld_time(0)
  redis.call('HSET', META, 'until', to_text(now), 'withheld', 0)
  withheld_time(0)
end
return {steps, 0}
