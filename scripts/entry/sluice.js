#!/usr/bin/env node
// Entry point of the `sluice` command. A checkout runs the TypeScript sources with Node's type stripping. The published
// package runs the bundle, because Node does not load .ts files under node_modules. This file imports almost nothing,
// so that `sluice --help` starts quickly.
import './require-node.js'
import { existsSync } from 'node:fs'
// A named import would fail on an older Node.js before the version is checked.
import * as nodeModule from 'node:module'

const root = new URL('../../', import.meta.url)
const source = new URL('src/app/cli/main.ts', root)

// With the compile cache, later starts skip compilation and do not load the type stripper (25 MB).
nodeModule.enableCompileCache()

await import(existsSync(source) ? source.href : new URL('dist/app/cli/main.js', root).href)
