/** Tests that V8 keeps the fast layout of `RecordCursor`, whose fields are accessed for every record. */
import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'

const program = new URL('../../../../../src/protocol/core/record/batch-reader.ts', import.meta.url)
  .pathname

function hasFastProperties(setup: string): string {
  const script = `import { RecordCursor } from ${JSON.stringify(program)}
    ${setup}
    const create = () => { new RecordCursor() }
    for (let round = 0; round < 9; round++) {
      create()
      for (let count = 0; count < 4; count++) gc()
    }
    console.log(new Function('cursor', 'return %HasFastProperties(cursor)')(new RecordCursor()))`
  const args = ['--expose-gc', '--allow-natives-syntax', '--input-type=module', '--eval', script]
  return spawnSync(process.execPath, args, { encoding: 'utf8' }).stdout.trim()
}

test('full collections between the first cursors do not turn later ones into hash tables', () => {
  expect(hasFastProperties('')).toBe('true')
  // If this fails, V8 no longer needs the sample.
  expect(hasFastProperties('RecordCursor.sample = undefined')).toBe('false')
})
