-- Written by quorate. Closes the sessions of API servers that are down, so that their clients connect to another one.
-- haproxy's own "on-marked-down shutdown-sessions" does this at once, which is harmful under CPU contention: a server that responds too late would
-- lose all sessions, and the clients that reconnect would slow down the next one. So only a server that rejects connections loses its sessions at once.
-- A server that is slow, frozen or without etcd keeps them for a while. New connections use other servers meanwhile.
-- One that passes a check now and then is only slow, and keeps them.
-- A server that shuts down first fails /readyz, then closes its port, and then finishes its requests. It gets the same time for these.
-- While most servers are slow, all keep their sessions, because clients that reconnect and list again would only add load.
--
-- Loaded by haproxy.cfg, which sets
--   CONNECT_TIMEOUT_MS  time for new connections: haproxy itself tries another server after it
--   KEEP_SESSIONS_S     seconds after which a server loses its sessions if it is down but still accepts connections
local interval_ms = 250
local connecting = math.ceil(tonumber(os.getenv('CONNECT_TIMEOUT_MS')) / interval_ms)
local keep_s = tonumber(os.getenv('KEEP_SESSIONS_S'))

-- haproxy puts "* " before the result while the next check runs.
local function result_of(check) return check:get_stats().check_status or '' end
local function refuses_connections(check) return result_of(check):find('L4') end

-- Are at least half of the servers that accept connections steadily up?
local function are_others_better(checks)
  local lead = 0
  for _, check in pairs(checks) do
    local stats = check:get_stats()
    if stats.status:find('^UP') and (tonumber(stats.lastchg) or 0) >= keep_s / 2 then
      lead = lead + 1
    elseif not refuses_connections(check) then
      lead = lead - 1
    end
  end
  return lead >= 0
end

-- `down` counts the intervals since the server is down or has last passed a check, and `since_answer` those since it has last said that it is not ready.
local function is_hopeless(state, check, checks)
  local keep = keep_s * 1000 / interval_ms
  if state.down <= connecting then return false end
  if refuses_connections(check) then return state.since_answer == nil or state.since_answer > keep end
  -- One more second lets a server that shuts down close its port first.
  return state.down > keep + (state.since_answer and 1000 / interval_ms or 0) and are_others_better(checks)
end

local function is_any_up(checks)
  for _, check in pairs(checks) do
    if check:get_stats().status:find('^UP') then return true end
  end
  return false
end

-- Sessions that were opened while all servers were down belong to the server's entry without a check, for as long as they last.
-- That entry is left alone while it takes new connections.
local function entries_with_sessions(name, checks)
  local servers, entries = core.proxies['apiservers'].servers, {}
  for _, entry in ipairs({ servers[name], is_any_up(checks) and servers[name .. '-unchecked'] or nil }) do
    if (tonumber(entry:get_stats().scur) or 0) > 0 then table.insert(entries, entry) end
  end
  return entries
end

core.register_task(function()
  local states = {} -- of the servers that are down
  while true do
    core.msleep(interval_ms)
    local checks = core.proxies['readyz'].servers
    for name, server in pairs(core.proxies['apiservers'].servers) do
      local check = checks[name] -- entries without a check have none
      local stats = check and server:get_stats() -- columns of "show stat"
      local state = stats and stats.status:find('^DOWN') and (states[name] or { down = 0 }) or nil
      states[name] = state
      if state then
        state.down = result_of(check):find('L7OK') and 0 or state.down + 1
        state.since_answer = result_of(check):find('L7STS') and 0 or state.since_answer and state.since_answer + 1
        for _, entry in ipairs(is_hopeless(state, check, checks) and entries_with_sessions(name, checks) or {}) do
          if not state.logged then core.Warning(('closing the sessions of %s, which is down'):format(name)) end
          state.logged = true
          entry:shut_sess()
        end
      end
    end
  end
end)
