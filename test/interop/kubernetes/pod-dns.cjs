// Preloaded into the pods' processes in place of the cluster's DNS. Resolves only the names in the file POD_HOSTS.
const dns = require('node:dns')
const { readFileSync } = require('node:fs')
const { syncBuiltinESMExports } = require('node:module')
const { isIPv4 } = require('node:net')

dns.promises.lookup = async (name, options) => {
  const hosts = JSON.parse(readFileSync(process.env.POD_HOSTS, 'utf8'))
  const addresses = isIPv4(name) ? [name] : hosts[name]
  if (addresses === undefined)
    throw Object.assign(new Error(`getaddrinfo ENOTFOUND ${name}`), { code: 'ENOTFOUND' })
  const all = addresses.map((address) => ({ address, family: 4 }))
  return options?.all ? all : all[0]
}
dns.lookup = (name, options, callback = options) => {
  dns.promises
    .lookup(name, options)
    .then(
      (found) => (options.all ? callback(null, found) : callback(null, found.address, 4)),
      callback,
    )
}
syncBuiltinESMExports()
