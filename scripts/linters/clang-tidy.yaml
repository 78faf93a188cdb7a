# Each check walks every included header, so the list holds only those that find faults in this kind of code.
# Checks that prefer references to copies are left out: coroutines must take their arguments by value.
Checks:
  - -*
  - bugprone-copy-constructor-init
  - bugprone-dangling-handle
  - bugprone-fold-init-type
  - bugprone-inaccurate-erase
  - bugprone-incorrect-roundings
  - bugprone-infinite-loop
  - bugprone-integer-division
  - bugprone-macro-repeated-side-effects
  - bugprone-misplaced-widening-cast
  - bugprone-move-forwarding-reference
  - bugprone-sizeof-container
  - bugprone-string-constructor
  - bugprone-string-literal-with-embedded-nul
  - bugprone-suspicious-memory-comparison
  - bugprone-suspicious-memset-usage
  - bugprone-suspicious-missing-comma
  - bugprone-swapped-arguments
  - bugprone-too-small-loop-variable
  - bugprone-undefined-memory-manipulation
  - bugprone-unhandled-self-assignment
  - bugprone-unused-raii
  - bugprone-use-after-move
  - misc-redundant-expression
  - modernize-use-override
  - performance-implicit-conversion-in-loop
  - performance-inefficient-algorithm
  - performance-move-const-arg
  - performance-move-constructor-init
  - performance-no-automatic-move
  - performance-noexcept-move-constructor
CheckOptions:
  performance-move-const-arg.CheckTriviallyCopyableMove: false
