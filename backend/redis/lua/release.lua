-- The second part of release_free.lua.
if queued then release_queued(queued) end
if #ARGV == used then return 0 end
