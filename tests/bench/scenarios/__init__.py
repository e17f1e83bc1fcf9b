"""The benchmarks of `./dev bench` that drive whole clusters with the system tests' fixtures."""
