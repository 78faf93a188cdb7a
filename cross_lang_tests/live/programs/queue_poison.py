"""A worker that its first item kills."""

import os

import aspen

aspen.connect().queue("poison").work(lambda item: os._exit(10 + item.attempt), visibility=1).wait()
