"""The packages in dist/, each in a minimal Debian root without aspen's libraries, the checkout or a network."""

import os

from conftest import ROOT

NO_COMPILER = "if command -v cc c++ gcc clang; then exit 1; fi"
INSTALL_DEB = "apt-get install -y --no-install-recommends /dist/aspen_*.deb"


def test_sizes():
    sizes = {file.name: file.stat().st_size for file in ROOT.glob("dist/aspen*")}
    assert len(sizes) >= 6 and max(sizes.values()) < 25e6, sizes


def test_wheel(in_root):
    in_root("runtime", f"""
        {NO_COMPILER}
        timed /venv/bin/pip install --no-index --only-binary :all: --find-links /dist aspen
        tour /venv/bin/python programs/tour.py
        serve /venv/bin/aspen
        cd /venv/lib/*/site-packages
        grep manylinux aspen-*.dist-info/WHEEL
        self_contained aspen/aspen
        licensed aspen-*.dist-info/licenses
    """)


def test_simulation_extras(in_root):
    in_root("runtime", """
        /venv/bin/pip install --no-index --no-deps /dist/aspen-*.whl /dist/simulation/*.whl
        ASPEN_SIMULATION=1 /venv/bin/python -c 'import aspen.simulation as s; s.run(s.Simulation.connect, seeds=1)'
        npm install --offline --no-audit --no-update-notifier /dist/aspen-*.tgz /dist/simulation/*.tgz
        node -e "require('aspen/simulation').simulate('connect', (simulation) => simulation.connect(), { seeds: 1 })"
    """)


def test_npm_tarball(in_root):
    in_root("runtime", f"""
        {NO_COMPILER}
        timed npm install --offline --no-audit --no-update-notifier /dist/aspen-*.tgz
        if grep hasInstallScript package-lock.json; then exit 1; fi
        tour node programs/tour.mjs
        serve node_modules/.bin/aspen
        self_contained node_modules/aspen/bindings/node/build/aspen
        licensed node_modules/aspen/licenses
    """)


def test_deb_with_pkg_config(in_root):
    in_root("compilers", f"""
        timed {INSTALL_DEB}
        compile_examples
        [[ $(readelf -d example_call) == *'[libaspen.so.0]'* ]]
        serve aspen run_examples
        self_contained /usr/bin/aspen
        licensed /usr/share/aspen/licenses
        dpkg --remove aspen
        test ! -e /usr/lib/aspen
    """)


def test_program_linked_to_the_unversioned_name(in_root):
    in_root("compilers", f"""
        echo 'void aspen_version(void) {{}}' | cc -xc - -shared -Wl,-soname,libaspen.so -o libaspen.so
        echo 'char* aspen_version(); int puts(const char*); int main() {{ puts(aspen_version()); }}' >old.c
        cc old.c -L. -laspen -o old
        rm libaspen.so
        {INSTALL_DEB}
        test "$(./old)" = "$(pkg-config --modversion aspen)"
    """)


def test_moved_tarball_with_cmake(in_root):
    in_root("compilers", """
        timed tar xf /dist/aspen-*-linux-*.tar.gz
        mv aspen-* '/opt/any place'
        cmake -S programs/c -B . -DCMAKE_PREFIX_PATH='/opt/any place'
        cmake --build .
        serve '/opt/any place/bin/aspen' run_examples
        self_contained example_call
        licensed '/opt/any place/share/aspen/licenses'
    """)


def test_go_get_and_vendor(in_root):
    module = os.environ.get("GO_MODULE") or "example.com/aspen"
    in_root("compilers", f"""
        tar xf /dist/aspen-*-linux-*.tar.gz -C /opt --strip-components=1
        export PKG_CONFIG_PATH=/opt/lib/pkgconfig GOPROXY=off
        sed 's,"aspen","{module}",' programs/go/tour.go >tour.go
        go mod init tour
        GOPROXY=file:///dist/go GONOSUMDB={module} timed go get {module}
        go mod vendor
        rm -r /dist/go /root/go /opt/include/aspen.h
        tour go run .
        if CGO_ENABLED=0 go build 2>errors; then exit 1; fi
        grep 'aspen needs cgo' errors
        test "$(grep -vc '^#' errors)" = 1
    """)


def test_go_replace(in_root):
    in_root("compilers", f"""
        {INSTALL_DEB}
        tar xf /dist/aspen-*-go.tar.gz
        cp programs/go/* .
        go mod edit -replace=aspen="$(echo ./aspen-*-go)"
        GOPROXY=off tour go run .
    """)
