/**
 * A test program for the shim. It changes files and a LevelDB database through the storage engine's ports, and syncs
 * almost nothing. Usage: `node probe-node.ts ROOT`.
 */
import { writeFileSync } from 'node:fs'
import path from 'node:path'
import { utf8 } from '../../../src/base/bytes.ts'
import { levelStores } from '../../../src/host/leveldb/level-stores.ts'
import { systemFileStore } from '../../../src/host/system/files/system-file-store.ts'
import { writeAt } from '../../../src/ports/file-store.ts'

const [root = ''] = process.argv.slice(2)
const files = systemFileStore()
const at = (name: string): string => path.join(root, 'files', name)

const durable = await files.open(at('durable'), { mode: 'create', durable: true })
await writeAt(durable, 0, [utf8('ccc')])
await files.syncDirectory(path.join(root, 'files'))
await durable.close()

writeFileSync(at('flushed'), 'ddd', { flush: true })
// This file is not watched, and gets the same descriptor.
writeFileSync(path.join(root, '..', 'outside'), 'e')
await files.syncDirectory(path.join(root, 'files'))

const existing = await files.open(at('there'), { mode: 'write' })
await writeAt(existing, 100, [utf8('one slice')])
await writeAt(existing, 200, [utf8('two '), utf8('slices')])
await existing.allocate(100_000)
await existing.close()
const created = await files.open(at('created'), { mode: 'create', durable: true })
await writeAt(created, 0, [utf8('a name that nobody synced')])
await created.close()
await files.remove(at('doomed'))
await files.rename(at('old-name'), at('new-name'))

const stores = levelStores()
const store = await stores.open(path.join(root, 'table'), { create: true })
const row = (text: string): { type: 'put'; key: Uint8Array; value: Uint8Array } => ({
  type: 'put',
  key: utf8(text),
  value: utf8(text),
})
await store.batch([row('synced')], { sync: true })
await store.batch([row('not synced')], { sync: false })
process.exit(0)
