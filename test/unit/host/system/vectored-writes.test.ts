/** A write of many or large slices is split into several system calls without reordering or losing bytes. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { systemFileStore } from '../../../../src/host/system/files/system-file-store.ts'
import { writeAt } from '../../../../src/ports/file-store.ts'

test('slices are written completely and in order, whatever their number and size', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'sluice-writes-'))
  try {
    const path = join(directory, 'file')
    const sizes = [3_000_001, 0, 1, 1_048_576, 700_000, 700_000, ...Array<number>(2500).fill(7)]
    const slices = sizes.map((size, index) => Buffer.alloc(size, (index % 251) + 1))
    const file = await systemFileStore().open(path, { mode: 'create' })
    await writeAt(file, 64, slices)
    await file.close()
    expect(readFileSync(path).subarray(64).equals(Buffer.concat(slices))).toBe(true)
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
})
