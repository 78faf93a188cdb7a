// Decides whether the lines of loss.h reach standard error in a program that has chosen no destination.
#pragma once

namespace aspen {

// Call it for each node that opens. The lines are silent only while all nodes so far have asked for that.
void choose_loss_output(bool silent);

}  // namespace aspen
