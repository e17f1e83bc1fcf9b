"""python3 -m chaos [--minutes N] [--seed S] [--masters N] [--chunkservers N] [--racks N]
[--fleet] [--closed] [--spool] [--archive] [--distance MS] [--power-loss DIR] [--plant BUG]"""

import argparse
import random
import signal
import sys
from pathlib import Path

from chaos import network
from chaos.run import Settings, run_chaos


def main():
    parser = argparse.ArgumentParser(prog="./dev chaos", description=__doc__.split("\n")[0])
    parser.add_argument("--minutes", type=float, default=3)
    parser.add_argument("--seed", type=int, help="default: a fresh one, which is printed")
    parser.add_argument("--masters", type=int, default=1, choices=(1, 3, 5))
    parser.add_argument(
        "--chunkservers", "--servers", dest="servers", type=int, default=4, choices=range(3, 31),
        metavar="N", help="3 to 30; with 8 or more, chunks are placed in copysets",
    )
    parser.add_argument(
        "--racks", type=int, default=0, choices=range(31), metavar="N",
        help="spread the chunkservers over this many racks, and let whole racks fail",
    )
    parser.add_argument(
        "--distance",
        "--rtt",
        type=float,
        default=0,
        metavar="MS",
        help="round trip between any two hosts",
    )
    parser.add_argument("--fleet", action="store_true", help="use the setup of the README")
    parser.add_argument("--closed", action="store_true", help="everybody has an identity")
    parser.add_argument("--spool", action="store_true", help="every mount has a spool")
    parser.add_argument(
        "--archive", action="store_true", help="add a bucket with outages, and make chunks cold"
    )
    parser.add_argument(
        "--no-keeper", action="store_true", help="mount without a keeper, and kill no daemon"
    )
    parser.add_argument("--no-full-disks", action="store_true", help="needs no loop devices")
    parser.add_argument(
        "--power-loss", type=Path, metavar="DIR",
        help="where servers are that lose what was not synced when they are killed",
    )
    parser.add_argument("--plant", metavar="BUG", help="a known bug, in servers built to have it")
    arguments = parser.parse_args()
    missing = network.available()
    if missing:
        sys.exit(f"chaos: {missing}")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("chaos: stopped"))  # and clean up
    seed = random.SystemRandom().getrandbits(32) if arguments.seed is None else arguments.seed
    print(f"chaos: seed {seed}, {arguments.minutes:g} minutes", flush=True)
    problems = run_chaos(
        Settings(
            seed=seed,
            seconds=arguments.minutes * 60,
            servers=arguments.servers,
            racks=arguments.racks,
            masters=arguments.masters,
            fleet=arguments.fleet,
            closed=arguments.closed,
            spool=arguments.spool,
            archive=arguments.archive,
            keeper=not arguments.no_keeper,
            round_trip_ms=arguments.distance,
            full_disks=not arguments.no_full_disks,
            power_loss=arguments.power_loss,
            plant=arguments.plant,
            evidence=Path("/tmp") / f"appendfs-chaos-{seed}",
        ),
        say=lambda text: print(text, flush=True),
    )
    sys.exit(1 if problems else 0)


main()
