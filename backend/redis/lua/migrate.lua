-- Records the format. Ends the time during which the server withholds grants, unless the namespace
-- had sessions when this server first saw it.
-- ARGV: 1 for a dry run.
-- Returns the steps, the number of those sessions, and for how long the server still withholds grants.
local dry_run = ARGV[1] == '1'
local refusal = check_format(dry_run)
if refusal then return refusal end
local steps = {}
if not is_recorded then steps[1] = 'record format ' .. FORMAT .. ', revision ' .. REVISION end
if not is_fenced and not has_format1 then steps[#steps + 1] = 'lock out processes of format 1' end
if not dry_run then install_format() end
if is_granting(redis.call('HGET', LEASES, '#granting')) then return {steps, 0, 0} end

local withheld, _, inherited = plan_withholding(0) -- 0, so that nothing is withheld without sessions
if not dry_run then withheld_time(0) end
if withheld > 0 and inherited > 0 then return {steps, inherited, withheld} end
steps[#steps + 1] = 'declare the namespace new, so that it grants leases immediately'
if not dry_run then
  redis.call('HSET', META, 'until', to_text(now), 'withheld', 0)
  withheld_time(0)
end
return {steps, 0, 0}
