aspen_layer()
