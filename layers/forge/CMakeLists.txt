aspen_layer()
aspen_layer_program(git-remote-aspen git_remote)
