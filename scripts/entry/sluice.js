#!/usr/bin/env node
// Entry point of the `sluice` command. A checkout runs the TypeScript sources with Node's type stripping. The published
// package runs the bundle, because Node does not load .ts files under node_modules. This file imports almost nothing,
// so that `sluice --help` starts quickly.
import { existsSync } from 'node:fs'
import * as nodeModule from 'node:module'
import { constants } from 'node:os'
import { fileURLToPath } from 'node:url'

const root = new URL('../../', import.meta.url)
const source = new URL('src/app/cli/main.ts', root)
const [major = 0] = process.versions.node.split('.').map(Number)

// With the compile cache, later starts skip compilation and do not load the type stripper (25 MB).
nodeModule.enableCompileCache?.()

if (major < 24) await runUnderNewerNode()
else await import(existsSync(source) ? source.href : new URL('dist/app/cli/main.js', root).href)

/** Reruns the command with the Node binary from the npm package `node`, which a checkout has after `npm ci`. */
async function runUnderNewerNode() {
  const node = newerNode()
  if (node === undefined) {
    const next = existsSync(source)
      ? 'run npm ci first'
      : 'upgrade Node, or run npm install node@26 here'
    process.stderr.write(
      `The sluice command needs Node 24 or later, and this is ${process.versions.node}: ${next}. Programs that import sluice run with Node 20 too.\n`,
    )
    process.exit(1)
  }
  const { spawn } = await import('node:child_process')
  const child = spawn(node, [fileURLToPath(import.meta.url), ...process.argv.slice(2)], {
    stdio: 'inherit',
  })
  for (const signal of ['SIGTERM', 'SIGHUP']) process.on(signal, () => child.kill(signal))
  // The terminal sends Ctrl-C to both processes. Forwarding it would deliver it to the child twice.
  process.on('SIGINT', () => undefined)
  child.on('error', ({ message }) => {
    process.stderr.write(
      `The sluice command needs Node 24 or later, and ${node} cannot be run (${message}). On Alpine Linux, install Node 26 with the system's package manager.\n`,
    )
    process.exit(1)
  })
  child.on('exit', (code, signal) => {
    process.exit(code ?? 128 + constants.signals[signal])
  })
}

function newerNode() {
  try {
    const found = nodeModule.createRequire(import.meta.url).resolve('node/package.json')
    const path = fileURLToPath(new URL('bin/node', `file://${found}`))
    return existsSync(path) ? path : undefined
  } catch {
    return undefined
  }
}
