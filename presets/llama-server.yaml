# The server of llama.cpp. The format is in divvy-service(5).
commands: [llama-server, llama serve]
args:
  # It takes an address that ends with .sock for a Unix socket.
  --host: "{socket}"
conflicts: [--port]
inherit: [LLAMA_CACHE, HF_HOME]
reads: [LLAMA_*, HF_TOKEN, HTTPS_PROXY, https_proxy]
# It takes only a margin to leave free. If other jobs used that up, it would silently run on the CPU.
memory_settings: [-c, --ctx-size, -fitt, --fit-target, LLAMA_ARG_CTX_SIZE, LLAMA_ARG_FIT_TARGET]
memory_advice: choose a --ctx-size and -ngl that fit
# This returns 503 until the model is loaded.
ready: /health
alive: /health
# Without the grammar, a token that is only part of a character gets status 500.
probe: '/v1/completions {"prompt": "Hi", "max_tokens": 1, "grammar": "root ::= [a-z]+"}'
