"""./dev bench old-files: the master's work for grep --since and tail -F, with one rotated file for
each log and with many. The counts do not depend on the disk, and TMPDIR=/dev/shm is faster."""

import argparse

from reading.master_cost import compare_costs


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--logs", type=int, default=1000)
    parser.add_argument("--rotations", type=int, default=100)
    arguments = parser.parse_args()
    if arguments.logs < 1 or arguments.rotations < 2:
        parser.error("--logs must be at least 1, and --rotations at least 2")
    print(f"{arguments.logs} logs, with 1 and with {arguments.rotations} rotated files each:")
    for name, (few, many) in compare_costs(arguments.logs, arguments.rotations).items():
        print(f"  {name:24}{few:9}{many:9}   ratio {many / few:.2f}")


if __name__ == "__main__":
    main()
