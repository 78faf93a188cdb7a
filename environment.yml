# Builds aspen on any Linux, without root: micromamba create -f environment.yml && micromamba run -n aspen make demo
name: aspen
channels: [conda-forge, nodefaults]
dependencies:
  - binutils
  - gcc >=16
  - gxx >=16
  - cmake >=4.4
  - ninja
  - make
  - patch
  - pkg-config
  - cli11 >=2.1
  - fmt >=9
  - gnutls >=3.7.5
  - isa-l >=2.30
  - jemalloc >=5
  - libboost-devel >=1.74
  - libmicrohttpd >=0.9.75
  - libsodium >=1.0.18
  - nlohmann_json >=3.11
  - rocksdb >=9.10
  - tomlplusplus >=3.3
  # For the bindings.
  - go >=1.21  # fetches the toolchain that go.mod names
  - nodejs >=26
  - python >=3.14
  # For the engine's tests.
  - gmock >=1.12
variables: {GOTOOLCHAIN: auto, CC: gcc, CXX: g++}  # not the system's compiler, which has another libstdc++
