/** The adapters for files and LevelDB, in a process whose system calls the shim fails. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { constants, tmpdir } from 'node:os'
import path from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { levelStores } from '../../src/host/leveldb/level-stores.ts'
import { compile, compiler } from './power-loss/compile.ts'

const base = mkdtempSync(path.join(tmpdir(), 'sluice-calls-'))
const host = new URL('../../src/host', import.meta.url).href
const shim = compiler === undefined ? undefined : compile('shim.c', base)
const { EMFILE, ENOSPC } = constants.errno

afterAll(() => {
  rmSync(base, { recursive: true })
})

function runWithFault(
  root: string,
  fault: string,
  program: string,
): { output: string; hasFailed: boolean } {
  const notes = mkdtempSync(path.join(base, 'notes-'))
  mkdirSync(path.join(notes, 'kept'))
  const env = {
    LD_PRELOAD: shim,
    UV_USE_IO_URING: '0',
    NODE_COMPILE_CACHE: path.join(base, 'cache'),
    SLUICE_POWER_ROOT: root,
    SLUICE_POWER_NOTES: notes,
    SLUICE_POWER_FAIL: fault,
  }
  const output = execFileSync(process.execPath, ['--input-type=module', '-e', program], {
    env,
    encoding: 'utf8',
  })
  return { output: output.trim(), hasFailed: existsSync(path.join(notes, 'failed')) }
}

test.skipIf(shim === undefined)(
  'a database loses no row, whichever call gets EMFILE while it opens',
  async () => {
    const key = Uint8Array.of(1)
    let k = 1
    for (; ; k++) {
      const root = path.join(base, `database-${k}`)
      const store = await levelStores().open(root, { create: true })
      await store.batch([{ type: 'put', key, value: Uint8Array.of(7) }], { sync: true })
      await store.close()
      const { output, hasFailed } = runWithFault(
        root,
        `open ${k} 1 ${EMFILE}`,
        `import { levelStores } from '${host}/leveldb/level-stores.ts'
      const open = () => levelStores().open('${root}', { create: false })
      const store = await open().catch((fault) => fault.code === 'no-descriptors' ? open() : Promise.reject(fault))
      console.log(String((await store.get(Uint8Array.of(1)))?.[0]))`,
      )
      expect(output, `call ${k}`).toBe('7')
      if (!hasFailed) break
    }
    expect(k).toBeGreaterThan(8)
  },
)

test.skipIf(shim === undefined)(
  'a failed sync also fails the concurrent and later syncs of its file',
  () => {
    const root = mkdtempSync(path.join(base, 'files-'))
    const { output } = runWithFault(
      root,
      `sync 2 1 ${ENOSPC}`,
      `import { systemFileStore } from '${host}/system/files/system-file-store.ts'
    const file = await systemFileStore().open('${root}/file', { mode: 'create' })
    const sync = () => file.sync().catch((fault) => fault.code)
    console.log(...(await Promise.all([sync(), sync()])), await sync())`,
    )
    expect(output).toBe('no-space no-space no-space')
  },
)
