-- made by divvy slurm conf
-- Memory units of each profile. Slurm schedules slices by these.
local units = {
  ["1g.10gb"] = 1,
  ["2g.20gb"] = 2,
  ["3g.40gb"] = 4,
  ["4g.40gb"] = 4,
  ["7g.80gb"] = 8,
  ["1g.20gb"] = 2,
}
local names = '1g.10gb, 2g.20gb, 3g.40gb, 4g.40gb, 7g.80gb, 1g.20gb'
local gres = 'gres:'
-- Must be false if other nodes have fixed slices, such as Gres=gpu:2g.20gb:3.
local gpu_means_slice = true
local option = '_SLURM_SPANK_OPTION_slice_slice='

local function refuse(message)
  slurm.log_user('%s', message)
  return slurm.ERROR
end

local function slice_option(job)
  for i = 0, (job.spank_job_env_size or 0) - 1 do
    local line = job.spank_job_env[i] or ''
    if line:sub(1, #option) == option then return line:sub(#option + 1) end
  end
  return ''
end

-- Adds '2g.20gb' or '2g.20gb:2' to a table of counts.
local function add(counts, item)
  local profile, count = item:match('^([^:=]+)[:=](%d%d?%d?)$')
  counts[profile or item] = (counts[profile or item] or 0) + (tonumber(count) or 1)
end

-- Rewrites the slices of a request and adds their memory units. Other GRES stay as they are.
local function rewrite(job, slices)
  local kept, counts, more, profiles, total = {}, {}, {}, {}, 0
  for entry in (job.tres_per_node or ''):gmatch('[^,;]+') do
    local name, item = entry:gsub('^gres[:/]', ''):match('^([^:=]*)[:=]?(.*)$')
    local alias = name == 'gpu' and gpu_means_slice and units[item:match('^[^:=]*')]
    if alias and not job.script then -- srun would still ask for gpu in its step
      return refuse('write --slice ' .. item .. ' instead of --gres=gpu:' .. item)
    elseif alias or name == 'mig' then
      add(counts, item)
    elseif name ~= 'unit' then
      kept[#kept + 1] = entry
    end
  end
  for item in slices:gmatch('[^,]+') do add(more, item) end
  for profile, count in pairs(more) do counts[profile] = math.max(count, counts[profile] or 0) end
  for profile, count in pairs(counts) do
    if not units[profile] then
      return refuse('there is no slice ' .. profile .. ' here; there are ' .. names)
    end
    if count > 0 then profiles[#profiles + 1] = profile end
  end
  if (job.tres_per_task or ''):find('gres[:/]mig%f[^%w_]') then
    return refuse('slices are requested per node: use --slice or --gres=mig:PROFILE:COUNT')
  end
  if #profiles == 0 then return slurm.SUCCESS end
  table.sort(profiles)
  for _, profile in ipairs(profiles) do
    kept[#kept + 1] = string.format('%smig:%s:%d', gres, profile, counts[profile])
    total = total + counts[profile] * units[profile]
  end
  job.tres_per_node = string.format('%s,%sunit:mem:%d', table.concat(kept, ','), gres, total)
  return slurm.SUCCESS
end

-- If this text follows a site's own script, the site's functions run first.
local site_submit, site_modify = slurm_job_submit, slurm_job_modify

function slurm_job_submit(job, ...)
  local code = site_submit and site_submit(job, ...) or slurm.SUCCESS
  return code ~= slurm.SUCCESS and code or rewrite(job, slice_option(job))
end

function slurm_job_modify(job, ...)
  local code = site_modify and site_modify(job, ...) or slurm.SUCCESS
  return code ~= slurm.SUCCESS and code or rewrite(job, '')
end
