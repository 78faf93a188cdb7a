// The language of theorems about code. A theorem is a function that makes any state that meets the invariant,
// takes one step of the shipping rules, and claims that the invariant holds again. proofs/symbolic runs it.
#pragma once

#include <cstdint>
#include <cstring>

extern "C" {
// Stands for every number from 0 to `most`.
uint64_t any_up_to(uint64_t most);
// Leaves out the runs in which the assumption is false.
void given(bool assumption);
// The proof fails unless the condition is true in every run, and some run comes here.
void prove(const char* claim, bool condition);
void replace_function(void* function, void* contract);
}

#define THEOREM(name) extern "C" void theorem_##name()

inline uint64_t any_number() {
  return any_up_to(UINT64_MAX);
}

inline bool any_bool() {
  return any_up_to(1) == 1;
}

template <typename T>
T any_between(T least, T most) {
  const uint64_t number = any_up_to(static_cast<uint64_t>(most));
  given(number >= static_cast<uint64_t>(least));
  return static_cast<T>(number);
}

// Unlike && and ||, these do not split a run into two.
bool all_hold(auto... conditions) {
  return (static_cast<unsigned>(conditions) & ...) != 0;
}
bool one_holds(auto... conditions) {
  return (static_cast<unsigned>(conditions) | ...) != 0;
}
inline bool implies(bool premise, bool conclusion) {
  return one_holds(!premise, conclusion);
}

// From here on, calls of a function or a method go to `contract`. A method's object is its first parameter.
void replace(auto function, auto* contract) {
  void* address = nullptr;
  std::memcpy(static_cast<void*>(&address), static_cast<void*>(&function), sizeof address);
  replace_function(address, reinterpret_cast<void*>(contract));
}
