-- srun sends its options with each step, where job_submit.lua cannot change them.
local any_profile = '*'

local function refuse(message)
  slurm.log_error('%s', message)
  return slurm.ERROR
end

-- The job of a step, or of its component of a heterogeneous job; nil if srun makes a new job.
local function job_of(options, component)
  local own = os.getenv('SLURM_JOB_ID')
  local id = options.jobid or own
  if id == own then id = os.getenv(string.format('SLURM_JOB_ID_HET_GROUP_%d', component or 0)) or id end
  return (id or ''):match('^%d+$')
end

-- The slices that a job has on each node, as a TRES list; '' if it has one of Slurm's own GPUs.
-- The plugin tells its tasks. Only the shell of salloc and other outsiders have to ask slurmctld.
local function slices_of_job(id)
  if id == os.getenv('SLURM_JOB_ID') then
    if os.getenv('SLURM_JOB_GPUS') or os.getenv('SLURM_STEP_GPUS') then return '' end
    local told = (os.getenv('DIVVY_SLURM_SLICES') or ''):match('^' .. id .. ',(.*)')
    if told then return told end
  end
  local pipe = io.popen('PATH=$PATH:/usr/bin; scontrol show job ' .. id .. ' 2>/dev/null </dev/null')
  if not pipe then return '' end
  local shown = (pipe:read('*a') or ''):gsub('\n\n.*', '')
  pipe:close()
  if shown:find('\n%s*TresPer%a+=%S-%f[%w_]gpu%f[^%w_]') then return '' end
  return shown:match('\n%s*TresPerNode=(%S+)') or ''
end

-- Gives an untyped count the job's profiles in turn. Slurm refuses what exceeds them.
local function choose_profiles(counts, slices)
  local left, last = counts[any_profile], nil
  counts[any_profile] = nil
  for profile, count in slices:gmatch('mig:([^:=,]+)[:=]?(%d*)') do
    local taken = math.min(left, tonumber(count) or 1)
    if taken > 0 then counts[profile] = math.max(taken, counts[profile] or 0) end
    left, last = left - taken, profile
  end
  if left > 0 then counts[last] = counts[last] + left end
end

local function shape_of(options)
  local set = slurm.json_cli_options(options) or '' -- the two counts read as 1 if they are not set
  return { nodes = set:find('"nodes"%s*:') and given(options.nodes:match('^%d+')),
           tasks = set:find('"ntasks"%s*:') and given(options.ntasks),
           tasks_per_node = given(options['ntasks-per-node']) }
end

-- Removes the slices from an option, and returns their counts.
local function take_option(options, name, resolve, models)
  local only_gpus, list = name:find('^gpus'), options[name] or ''
  local counts, rest = take_slices(only_gpus and list:gsub('[^,]+', 'gpu:%0') or list, resolve, models)
  if only_gpus then rest = (',' .. rest):gsub(',gpu:', ','):sub(2) end
  if name == 'gres' then rest = rest:gsub('gres[:/]', '') end
  if next(counts) then options[name] = rest end
  return counts
end

-- Two options for the same count. The second can be inherited from the job, so the first wins.
local function take_either(options, first, second, resolve, models)
  local counts = take_option(options, first, resolve, models)
  local inherited = take_option(options, second, resolve, models)
  return next(counts) and counts or inherited
end

local function bind_tasks(options, count, shape)
  local chosen = (options['tres-bind'] or ''):gsub('gres/gpu:per_task:%d+', '')
  if not options['gpu-bind'] and chosen == '' then options['gpu-bind'] = string.format('per_task:%d', count) end
  options.ntasks = string.format('%d', shape.tasks)
  if shape.nodes > 1 then options['ntasks-per-node'] = string.format('%d', shape.tasks_per_node) end
end

local function translate(options, component)
  local job, models, slices = job_of(options, component), {}, nil
  local function resolve(gpu_type)
    if not job then return slice_of(gpu_type, options.partition) end
    local profile = slice_of(gpu_type, '')
    if profile then return profile end
    slices = slices or slices_of_job(job)
    if slices:find('mig:') then return gpu_type == '' and any_profile or recorded_type(gpu_type) end
  end
  local of_node = take_either(options, 'gres', 'gpus-per-node', resolve, models)
  local of_job = take_option(options, 'gpus', resolve, models)
  local of_task = take_either(options, 'gpus-per-task', 'tres-per-task', resolve, models)
  local others = (options.gres or ''):gsub('gres[:/]', '')
  if others:lower() == 'none' then return slurm.SUCCESS end
  if next(of_job) or next(of_task) then
    local shape = shape_of(options)
    local refusal = spread(of_node, of_job, of_task, shape)
    if refusal then return refuse(refusal) end
    options.nodes = string.format('%d', shape.nodes)
    if next(of_task) then bind_tasks(options, total_of(of_task), shape) end
  end
  if next(of_node) and given(options['ntasks-per-gpu']) then return refuse(untranslatable) end
  if next(of_node) and (options['mem-per-gpu'] or given(options['cpus-per-gpu'])) then
    return refuse('with slices, use --mem and --cpus-per-task instead of the options per GPU')
  end
  if of_node[any_profile] then choose_profiles(of_node, slices) end
  if job and others:find('mig:') then of_node = {} end -- the step has named its slices itself
  if next(of_node) then options.gres = with_slices(others, of_node, '') end
  if #models > 0 then
    options.constraint = constrain(options.constraint, models)
    if options.prefer then options.prefer = constrain(options.prefer, models) end
  end
  return slurm.SUCCESS
end

-- The site's own functions run first, and see the options as the user wrote them.
local function accept() return slurm.SUCCESS end
local site_pre_submit = slurm_cli_pre_submit or accept
slurm_cli_setup_defaults = slurm_cli_setup_defaults or accept
slurm_cli_post_submit = slurm_cli_post_submit or accept

function slurm_cli_pre_submit(options, component, ...)
  if options.type ~= 'srun' then return site_pre_submit(options, component, ...) or slurm.SUCCESS end
  return after_site(function() return translate(options, component) end,
                    pcall(site_pre_submit, options, component, ...))
end
