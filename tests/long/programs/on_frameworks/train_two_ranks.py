"""Trains with Lightning on two CPU ranks until it is stopped, and then saves last.ckpt."""
import pathlib
import time

import pytorch_lightning as lightning
import torch


class Model(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.layer = torch.nn.Linear(8, 1)

    def wait_for_sigterm(self):
        """Lightning's handler runs a collective operation, so the ranks must get the signal between the same two others."""
        self.trainer.strategy.barrier()
        pathlib.Path("training").touch()
        while not self.trainer.received_sigterm:
            time.sleep(0.05)

    def training_step(self, batch, index):
        if index == 3:
            self.wait_for_sigterm()
        return self.layer(batch).square().mean()

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), lr=0.01)


if __name__ == "__main__":
    trainer = lightning.Trainer(
        accelerator="cpu", devices=2, strategy="ddp", max_epochs=-1, logger=False, enable_progress_bar=False,
        callbacks=[lightning.callbacks.OnExceptionCheckpoint(".", "last")])
    trainer.fit(Model(), torch.utils.data.DataLoader(torch.randn(100_000, 8)))
