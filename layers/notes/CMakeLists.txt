aspen_layer(EXAMPLE)
