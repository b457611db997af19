# Ollama. The format is in divvy-service(5).
commands: [ollama serve, ollama start]
env:
  OLLAMA_HOST: "127.0.0.1:{port}"
  # By default it unloads a model after five minutes, while the replica keeps the GPU.
  OLLAMA_KEEP_ALIVE: "-1"
  # Its Vulkan backend ignores CUDA_VISIBLE_DEVICES, and would find the GPUs of other jobs.
  OLLAMA_VULKAN: "0"
inherit: [OLLAMA_MODELS]
reads: [OLLAMA_*, HTTPS_PROXY, https_proxy]
# It has no memory limit, and loads each model into whatever is free at that time.
memory_advice: use models that fit, and set OLLAMA_CONTEXT_LENGTH and OLLAMA_MAX_LOADED_MODELS
ready: /api/version
alive: /api/version
probe: '/v1/completions {"model": "{model}", "prompt": "Hi", "max_tokens": 1}'
note: >-
  it loads a model at the first request, or earlier with --after-start 'ollama run MODEL ""'
