"""train_varying_batches.py - trains on batches of varying length, whose tensors peak at about 4.5 GiB.

When it has trained, it prints its peaks in MiB, and waits until the file "end-JOB" exists.
"""
import json
import os
import random
import time

import torch
from torch import nn

WIDTH = 1024
job = os.environ["DIVVY_JOB_ID"]
model = nn.Sequential(*(layer for _ in range(4) for layer in (nn.Linear(WIDTH, WIDTH), nn.ReLU()))).cuda()
optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
random.seed(job)
lengths = sorted(random.sample(range(90_000, 185_000), 12)) + [185_000]  # a longer batch fits no cached block
for length, _ in zip(lengths, torch.utils.data.DataLoader(range(len(lengths)), num_workers=1)):
    model(torch.empty(length, WIDTH, device="cuda")).sum().backward()
    optimizer.step()
    time.sleep(0.4)
print(json.dumps({"tensors": torch.cuda.max_memory_allocated() >> 20, "reserved": torch.cuda.memory_reserved() >> 20}))
while not os.path.exists(f"end-{job}"):
    time.sleep(0.1)
