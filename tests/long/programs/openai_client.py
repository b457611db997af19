"""openai_client.py model FILE | VERB URL - the part of test_llama_server.py that needs PyPI.

    model   writes a tiny model with random weights, whose tokens are bytes
    ask     makes one plain and one streaming chat request, and lists the models
    list    only lists the models
    load    repeats `ask` in four threads until standard input ends; prints a line for each
    mixed   makes 300 requests for three models, half of them streaming; prints how often each model answered
    turns   sends a batch, and a chat with OTHER_KEY; prints how many answers preceded the chat's, and followed it
    refused expects that a wrong key is refused
"""
import collections
import concurrent.futures
import json
import os
import random
import sys
import threading
import time

WIDTH = 64
BATCH = 100
LETTER_A = 3 + ord("a")  # its token
MODELS = ["chat", "coder", "writer"]


def write_model(path):
    import gguf
    import numpy
    tokens = ["<unk>", "<s>", "</s>", *(f"<0x{byte:02X}>" for byte in range(256))]
    writer = gguf.GGUFWriter(path, "llama")
    writer.add_block_count(1)
    writer.add_context_length(2048)
    writer.add_embedding_length(WIDTH)
    writer.add_feed_forward_length(WIDTH)
    writer.add_head_count(2)
    writer.add_layer_norm_rms_eps(1e-5)
    writer.add_tokenizer_model("llama")
    writer.add_token_list(tokens)
    writer.add_token_scores([0.0] * len(tokens))
    writer.add_token_types([gguf.TokenType.UNKNOWN, *[gguf.TokenType.CONTROL] * 2, *[gguf.TokenType.BYTE] * 256])
    shapes = {"token_embd": (len(tokens), WIDTH), "output_norm": (WIDTH,),
              "blk.0.attn_norm": (WIDTH,), "blk.0.ffn_norm": (WIDTH,)}
    for name in "attn_q", "attn_k", "attn_v", "attn_output", "ffn_gate", "ffn_up", "ffn_down":
        shapes[f"blk.0.{name}"] = (WIDTH, WIDTH)
    weights = numpy.random.default_rng(1)
    for name, shape in shapes.items():
        writer.add_tensor(f"{name}.weight", weights.normal(0, 0.02, shape).astype(numpy.float32))
    writer.write_header_to_file()
    writer.write_kv_data_to_file()
    writer.write_tensors_to_file()
    writer.close()


def connect(url, key="KEY"):
    import openai
    return openai.OpenAI(base_url=url, api_key=os.environ[key], max_retries=0)  # retries would hide losses


def list_models(client):
    assert [model.id for model in client.models.list()] == ["tiny"]


def ask(client):
    request = {"model": "tiny", "messages": [{"role": "user", "content": "Hello"}], "logit_bias": {str(LETTER_A): 100}}
    assert client.chat.completions.create(**request, max_tokens=5).choices[0].message.content == "a" * 5
    chunks = client.chat.completions.create(**request, max_tokens=100, stream=True)
    assert "".join(chunk.choices[0].delta.content or "" for chunk in chunks if chunk.choices) == "a" * 100
    list_models(client)


def load(client):
    stop = threading.Event()

    def repeat():
        while not stop.is_set():
            ask(client)
            os.write(1, b"answered\n")
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        threads = [pool.submit(repeat) for _ in range(4)]
        sys.stdin.read()
        stop.set()
    for thread in threads:
        thread.result()


def complete(client, model, stream):
    """Each server has the alias NAME-weights, which it puts into its responses."""
    answer = client.chat.completions.create(model=model, messages=[{"role": "user", "content": "Hello"}], max_tokens=20,
                                            logit_bias={str(LETTER_A): 100}, stream=stream)
    parts = list(answer) if stream else [answer]
    text = "".join((part.choices[0].delta if stream else part.choices[0].message).content or ""
                   for part in parts if part.choices)
    assert (text, {part.model for part in parts}) == ("a" * 20, {f"{model}-weights"})
    return model


def mixed(client):
    assert [model.id for model in client.models.list()] == MODELS
    requests = [(model, stream) for model in MODELS for stream in (False, True)] * 50
    random.Random(1).shuffle(requests)
    with concurrent.futures.ThreadPoolExecutor(30) as pool:
        print(json.dumps(collections.Counter(pool.map(lambda request: complete(client, *request), requests))))


def generate(client, tokens, stream):
    """For any server: the answer must have its full length."""
    options = {"stream": True, "stream_options": {"include_usage": True}} if stream else {}
    answer = client.chat.completions.create(model="chat", messages=[{"role": "user", "content": "Hello"}], max_tokens=tokens,
                                            logit_bias={str(LETTER_A): 100}, **options)
    parts = list(answer) if stream else [answer]
    assert parts[-1].usage.completion_tokens == tokens and (len(parts) > 2) == stream


def turns(client):
    other = connect(client.base_url, "OTHER_KEY")
    generate(other, 5, True)
    with concurrent.futures.ThreadPoolExecutor(BATCH) as pool:
        batch = [pool.submit(generate, client, int(os.environ["TOKENS"]), bool(number % 2)) for number in range(BATCH)]
        while sum(one.done() for one in batch) < BATCH // 5:
            time.sleep(0.02)
        before = sum(one.done() for one in batch)
        generate(other, 5, True)
        after = sum(one.done() for one in batch)
    for one in batch:
        one.result()
    print(json.dumps([after - before, BATCH - after]))


def refused(client):
    import openai
    for call in client.models.list, *(lambda model=model: complete(client, model, False) for model in MODELS):
        try:
            call()
        except openai.AuthenticationError as error:
            assert error.code == "invalid_api_key"
        else:
            sys.exit("the key was accepted")


if __name__ == "__main__":
    verb, argument = sys.argv[1:]
    if verb == "model":
        write_model(argument)
    else:
        {"ask": ask, "list": list_models, "load": load, "mixed": mixed, "turns": turns,
         "refused": refused}[verb](connect(argument))
