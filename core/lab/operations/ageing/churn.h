// The application of the `ageing` scenario: what it does with each capability, again and again.
//
// A round uses new names wherever a program might, and leaves as much live data as there was before.
// A capability joins with a row in churn.cc.
#pragma once

#include "core/lab/operations/part.h"

namespace aspen::lab::operations {

struct Round {
  node::StoreClient store;
  uint64_t number;   // from 0, for each store and capability
  std::string name;  // that no other round has

  template <typename Module>
  Module& get() const {
    return store.modules->get<Module>();
  }
};

struct Churn {
  const char* name;
  size_t rounds_per_week;
  rt::Task<Result<>> (*run)(rt::Cx&, Round);
  // Runs beside the rounds, until it is cancelled.
  rt::Task<Result<>> (*serve)(rt::Cx&, Round) = nullptr;
};

std::span<const Churn> churns();

}  // namespace aspen::lab::operations
