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
local gpu_units = 8
local names = '1g.10gb, 2g.20gb, 3g.40gb, 4g.40gb, 7g.80gb, 1g.20gb'
local gres = 'gres:'
-- Must be false if other nodes have fixed slices, such as Gres=gpu:2g.20gb:3.
local gpu_means_slice = true
-- Must be false if any node has the GRES gpu.
local gpu_means_whole = false
-- DefMemPerGPU and DefCpuPerGPU of slurm.conf.
local per_gpu = { }
-- By kind of node: { name, largest --gpu-mem, room, units, compute slices }.
local kinds = {
}

local all_requests = next(kinds) ~= nil
local too_much = 10000 -- more room than any node has for its own kind

local function refuse(message)
  slurm.log_user('%s', message)
  return slurm.ERROR
end

-- The value of one of the plugin's options; '' if the job does not have it.
local function option(job, name)
  local prefix = '_SLURM_SPANK_OPTION_slice_' .. name .. '='
  for i = 0, (job.spank_job_env_size or 0) - 1 do
    local line = job.spank_job_env[i] or ''
    if line:sub(1, #prefix) == prefix then return line:sub(#prefix + 1) end
  end
  return ''
end

-- Adds '2g.20gb' or '2g.20gb:2' to a table of counts.
local function add(counts, item)
  local profile, count = item:match('^([^:=]+)[:=](%d%d?%d?)$')
  counts[profile or item] = (counts[profile or item] or 0) + (tonumber(count) or 1)
end

-- The value of --slice that a request for the GRES gpu stands for; nil if Slurm serves it.
local function alias(item)
  if gpu_means_slice and units[item:match('^[^:=]*')] then return item end
  if gpu_means_whole and units.whole and item:match('^%d*$') then
    return item == '' and 'whole' or 'whole:' .. item
  end
end

-- The name of a TRES entry, and the rest. As in the plugin, the prefix is optional.
local function parse(entry)
  return entry:gsub('^gres[:/]', ''):match('^([^:=]*)[:=]?(.*)$')
end

-- Splits a TRES list into counts of slices and the other entries. The third result is the
-- last of those slices that was written as gpu.
local function split(list)
  local counts, others, aliased = {}, {}, nil
  for entry in (list or ''):gmatch('[^,;]+') do
    local name, item = parse(entry)
    if name == 'gpu' and alias(item) then
      aliased = alias(item)
      add(counts, aliased)
    elseif name == 'mig' then
      add(counts, item)
    elseif name ~= 'unit' and not (all_requests and (name == 'room' or name == 'vram')) then
      others[#others + 1] = entry
    end
  end
  return counts, others, aliased
end

-- What follows the name of a GRES in a TRES list; nil if it is not there.
local function find(list, wanted)
  for entry in (list or ''):gmatch('[^,;]+') do
    local name, item = parse(entry)
    if name == wanted then return item end
  end
end

-- Gathers the slices of each node from all the fields that can name them. Returns their counts
-- and the other GRES of a node, or nil and the reason for a refusal.
local function gather(job)
  local counts, others, aliased = split(job.tres_per_node)
  local of_job, job_others, job_aliased = split(job.tres_per_job)
  aliased = aliased or job_aliased
  local of_part = split((job.tres_per_task or '') .. ',' .. (job.tres_per_socket or ''))
  if next(of_part) or aliased and (job.ntasks_per_tres or slurm.NO_VAL16) ~= slurm.NO_VAL16 then
    return nil, (of_part.whole and 'GPUs are requested per node: use --slice whole' or
                 'slices are requested per node: use --slice PROFILE') ..
                ':COUNT, and --gpu-bind=single:1 to give each task its own'
  elseif all_requests and (find(job.tres_per_job, 'vram') or find(job.tres_per_task, 'vram') or
                           find(job.tres_per_socket, 'vram')) then
    return nil, 'GPU memory is requested per node: use --gpu-mem'
  elseif gpu_means_whole and find(table.concat(others, ',') .. ',' .. table.concat(job_others, ','), 'gpu') then
    return nil, 'GPUs have no types here: choose a model with --gpu-mem, --nodelist or divvy submit --gpu-type'
  elseif aliased and not job.script then -- srun would still ask for gpu in its step
    return nil, 'write --slice ' .. aliased .. ' instead of requesting it as gpu'
  end
  local more = {}
  for item in option(job, 'slice'):gmatch('[^,]+') do add(more, item) end
  for profile, count in pairs(of_job) do
    local nodes = job.min_nodes ~= slurm.NO_VAL and math.max(job.min_nodes, 1) or 1
    if count % nodes ~= 0 then
      return nil, 'each node gets the same slices: use --slice with the count for one node'
    end
    more[profile] = math.max(math.floor(count / nodes), more[profile] or 0)
    job.min_nodes, job.max_nodes, job.tres_per_job = nodes, nodes, table.concat(job_others, ',')
  end
  for profile, count in pairs(more) do counts[profile] = math.max(count, counts[profile] or 0) end
  return counts, others
end

-- The GiB of --gpu-mem or of the GRES vram; nil if the job has neither, and 0 if it is invalid.
local function memory_of(job)
  if not all_requests then return nil end
  local number, unit = option(job, 'gpu_mem'):upper():match('^([%d.]+)([MGT])')
  if number then return math.ceil((tonumber(number) or 0) * ({ M = 1 / 1024, G = 1, T = 1024 })[unit]) end
  local count = find(job.tres_per_node, 'vram')
  return count and (tonumber(count:match('^%d+$') or 0))
end

-- The least that one slice or GPU takes on a kind of node, by its profile or else by its size.
-- nil: the node cannot serve it. With both, the node must have no smaller GPU.
local function cost(offers, profile, gib)
  local best
  for _, offer in ipairs(offers) do
    local name, largest, room, offer_units, compute = offer[1], offer[2], offer[3], offer[4], offer[5]
    if name == profile and gib and gib > largest then return nil end
    if name == 'share' and gib then room, offer_units = gib, math.ceil(offer_units * gib / room) end
    if (name == profile or not profile and gib <= largest) and
       (not best or room < best.room or room == best.room and compute < best.compute) then
      best = { room = room, units = offer_units, compute = compute }
    end
  end
  return best
end

-- Does this kind of node have shared GPUs, none of which can serve the job?
local function bypasses_shared(offers, counts, gib)
  local shared = {}
  for _, offer in ipairs(offers) do
    if offer[5] == 0 then shared[#shared + 1] = offer end
  end
  return #shared > 0 and not cost(shared, (next(counts)), gib)
end

-- Adds the room that a job takes on each kind of node. Returns the fewest units that it takes
-- anywhere; nil: no kind can serve it.
local function add_room(entries, counts, gib)
  local sorted, fewest, compute = {}, nil, nil
  for kind in pairs(kinds) do sorted[#sorted + 1] = kind end
  table.sort(sorted)
  for _, kind in ipairs(sorted) do
    local sum = not next(counts) and cost(kinds[kind], nil, gib) or nil
    for profile, count in pairs(counts) do
      local one = cost(kinds[kind], profile, gib)
      sum = one and (sum or { room = 0, units = 0, compute = 0 })
      if not sum then break end
      for key, value in pairs(one) do sum[key] = sum[key] + count * value end
    end
    if sum or gib then -- else the node lacks the profile
      entries[#entries + 1] = string.format('%sroom:%s:%d', gres, kind, sum and sum.room or too_much)
    end
    if sum and bypasses_shared(kinds[kind], counts, gib) then
      entries[#entries + 1] = string.format('%sroom:%s_mig:%d', gres, kind, sum.room)
    end
    if sum then fewest = math.min(sum.units, fewest or sum.units) end
    if sum and sum.compute > 0 then compute = math.min(sum.compute, compute or sum.compute) end
  end
  if compute then entries[#entries + 1] = string.format('%sroom:compute:%d', gres, compute) end
  return fewest
end

local function default_per_gpu(job, partitions, key)
  local partition = (job.partition or ''):match('[^,]+')
  for name, p in pairs(partitions) do
    if not partition and p.flag_default ~= 0 then partition = name end
  end
  return (per_gpu[partition or ''] or {})[key] or (per_gpu[''] or {})[key]
end

-- Asks for this many CPUs on each node. If the job has a number of tasks, Slurm allocates only
-- their CPUs, so these are divided among them. Rounding up could exceed the node.
local function request_cpus(job, cpus)
  local nodes = job.min_nodes ~= slurm.NO_VAL and math.max(job.min_nodes, 1) or 1
  local tasks = math.min(job.ntasks_per_node, math.ceil(job.num_tasks / nodes)) -- huge if unset
  job.pn_min_cpus = cpus
  if tasks < 1 or tasks > cpus then return end
  job.cpus_per_task = math.floor(cpus / tasks)
  job.min_cpus = math.min(job.num_tasks, tasks * nodes) * job.cpus_per_task
  if tasks == job.ntasks_per_node then job.pn_min_cpus = tasks * job.cpus_per_task end
end

-- Slurm applies its per-GPU settings only to the GRES gpu. An option counts for each slice, and a
-- default for the fraction of a GPU that the slices take.
local function apply_per_gpu(job, partitions, slices, fraction)
  for _, field in ipairs({ 'tres_per_node', 'tres_per_job', 'tres_per_task', 'tres_per_socket' }) do
    if (job[field] or ''):find('gres[:/]gpu%f[^%w_]') then return slurm.SUCCESS end
  end
  local mem = tonumber((job.mem_per_tres or ''):match('gpu[:=](%d+)$'))
  local cpus = tonumber((job.cpus_per_tres or ''):match('gpu[:=](%d+)$'))
  if (mem or cpus) and not job.script then
    return refuse('with slices, use --mem and --cpus-per-task instead of the options per GPU')
  end
  if mem then
    job.mem_per_tres, job.min_mem_per_node = '', mem * slices
  elseif not job.min_mem_per_node and not job.min_mem_per_cpu then
    mem = default_per_gpu(job, partitions, 'mem')
    if mem then job.min_mem_per_node = math.ceil(mem * fraction) end
  end
  if cpus then
    job.cpus_per_tres, cpus = '', cpus * slices
  elseif job.cpus_per_task == slurm.NO_VAL16 then
    cpus = math.ceil((default_per_gpu(job, partitions, 'cpus') or 0) * fraction)
  end
  if (cpus or 0) > (job.pn_min_cpus ~= slurm.NO_VAL16 and job.pn_min_cpus or 1) then
    request_cpus(job, cpus)
  end
  return slurm.SUCCESS
end

-- A larger request gets its default CPUs if the job has those of the former one. Slurm does not
-- tell a default from a number that the user chose.
local function change_cpus(job, record, fraction)
  local cpus = default_per_gpu(job.partition and job or record, {}, 'cpus')
  local former = split(record.tres_per_node).whole or
                 ((find(record.tres_per_node, 'unit') or ''):match('%d+$') or 0) / gpu_units
  if cpus and job.pn_min_cpus == slurm.NO_VAL16 and job.cpus_per_task == slurm.NO_VAL16 and
     record.pn_min_cpus == math.max(math.ceil(cpus * former), 1) then
    job.pn_min_cpus = math.max(math.ceil(cpus * fraction), record.pn_min_cpus)
  end
  return slurm.SUCCESS
end

-- Rewrites the slices of a request and adds their units and room. Other GRES stay as they are.
-- A submission has `partitions`, and a change has the job's `record`.
local function rewrite(job, partitions, record)
  local counts, entries = gather(job)
  if not counts then return refuse(entries) end
  local profiles, slices, total = {}, 0, 0
  for profile, count in pairs(counts) do
    if not units[profile] then
      return refuse('there is no slice ' .. profile .. ' here; there are ' .. names)
    end
    if count > 0 then profiles[#profiles + 1] = profile else counts[profile] = nil end
  end
  local gib = memory_of(job)
  if #profiles == 0 and not gib then
    local room_only = all_requests and find(job.tres_per_node, 'room')
    return room_only and refuse('room gives a job no GPU: use --gpu-mem') or slurm.SUCCESS
  end
  if gib == 0 then return refuse('vram takes a number of GiB, such as vram:18') end
  if #profiles > (counts.whole and 1 or 0) and (gib or counts.whole) then
    return refuse('a MIG profile cannot be combined with --gpu-mem or with whole GPUs')
  end
  table.sort(profiles)
  for _, profile in ipairs(profiles) do
    entries[#entries + 1] = string.format('%smig:%s:%d', gres, profile, counts[profile])
    slices, total = slices + counts[profile], total + counts[profile] * units[profile]
  end
  local room = {}
  local fewest = add_room(room, counts, gib)
  if gib and not fewest then return refuse(string.format('no GPU here has %.0f GiB', gib)) end
  if gib then entries[#entries + 1] = string.format('%svram:%d', gres, gib) end
  if slices == 0 then slices, total = 1, fewest end
  entries[#entries + 1] = string.format('%sunit:mem:%d', gres, total)
  for _, entry in ipairs(room) do entries[#entries + 1] = entry end
  job.tres_per_node = table.concat(entries, ',')
  local fraction = counts.whole or total / gpu_units
  return record and change_cpus(job, record, fraction) or apply_per_gpu(job, partitions, slices, fraction)
end

-- If this text follows a site's own script, the site's functions run first.
local site_submit, site_modify = slurm_job_submit, slurm_job_modify

function slurm_job_submit(job, partitions, ...)
  local code = site_submit and site_submit(job, partitions, ...) or slurm.SUCCESS
  return code ~= slurm.SUCCESS and code or rewrite(job, partitions)
end

function slurm_job_modify(job, record, ...)
  local code = site_modify and site_modify(job, record, ...) or slurm.SUCCESS
  return code ~= slurm.SUCCESS and code or rewrite(job, nil, record)
end
