// Preloaded into the nodes and commands that use an archive. It shifts the date, and redirects the two addresses that
// an archive stores: the port of a mirror's source, and the URL of the Iceberg warehouse.
import fs from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { Socket } from 'node:net'
import url from 'node:url'

const { shiftMs, redirects } = JSON.parse(process.env.STORED_FORMATS)

const realNow = Date.now
Date.now = () => realNow() + shiftMs

const { connect } = Socket.prototype
Socket.prototype.connect = function (...args) {
  const [options] = args.flat()
  if (options.port in redirects) options.port = redirects[options.port]
  return connect.apply(this, args)
}

// Recovery differs after a reboot, so even the host that wrote an archive must look like another one.
const { readFile } = fs
fs.readFile = async (path, options) =>
  path === '/proc/sys/kernel/random/boot_id' ? `boot${shiftMs}` : readFile(path, options)

const { fileURLToPath } = url
url.fileURLToPath = (given, options) => fileURLToPath(redirects[given] ?? given, options)
syncBuiltinESMExports()
