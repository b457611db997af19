"""train_tiny_model.py WORKERS - trains a tiny GPT-2 on the CPU until it is stopped, with that many loader workers."""
import pathlib
import sys

import torch
import transformers


class Tokens(torch.utils.data.Dataset):
    def __len__(self):
        return 100_000

    def __getitem__(self, _):
        tokens = torch.randint(64, (16,))
        return {"input_ids": tokens, "labels": tokens}


class Progress(transformers.TrainerCallback):
    def on_step_end(self, args, state, control, **_):
        if state.global_step == 3:
            pathlib.Path("training").touch()


if __name__ == "__main__":
    torch.set_num_threads(1)
    config = transformers.GPT2Config(vocab_size=64, n_positions=16, n_embd=16, n_layer=1, n_head=2)
    arguments = transformers.TrainingArguments(
        output_dir="run", max_steps=10_000_000, use_cpu=True, save_strategy="no", report_to="none", disable_tqdm=True,
        enable_jit_checkpoint=True, dataloader_num_workers=int(sys.argv[1]))
    transformers.Trainer(transformers.GPT2LMHeadModel(config), arguments, train_dataset=Tokens(), callbacks=[Progress]).train()
