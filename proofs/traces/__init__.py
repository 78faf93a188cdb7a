"""Reads the lab's runs as actions of the models. An action whose guard is false refuses the run."""
