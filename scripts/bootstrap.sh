# Sourced by the other shell scripts from the root of the checkout. Checks the version of Node.js, and installs the
# dependencies if the lock file has changed since the last install.
node scripts/entry/require-node.js || exit 1
installed=node_modules/.package-lock.json
if [ -L node_modules ]; then
  echo "node_modules is a link to $(readlink node_modules): npm would empty that directory. Remove the link, then run this again." >&2
  exit 1
fi
if [ ! -e "$installed" ] || [ package-lock.json -nt "$installed" ]; then
  echo 'Installing dependencies (npm ci) …' >&2
  (
    # npm prefers a shrinkwrap to the lock file.
    trap 'rm -f npm-shrinkwrap.json' EXIT
    node scripts/entry/locate-packages.js "$(npm config get registry)" > npm-shrinkwrap.json
    npm ci --no-audit --no-fund --loglevel=error --maxsockets=40 >&2
  )
  touch "$installed"
fi
[ -e node_modules/.bin/sluice ] || node scripts/entry/link.js
export PATH="$PWD/node_modules/.bin:$PATH"
