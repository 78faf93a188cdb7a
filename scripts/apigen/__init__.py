"""The parts of scripts/gen_api: the model, its parser, and one file for each target."""
