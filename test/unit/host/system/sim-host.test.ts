/** The simulator's microtask checkpoint, including when V8 discards compiled code between two drains. */
import { spawnSync } from 'node:child_process'

import { expect, test } from 'vitest'

const imports = `import { openSimHost } from ${JSON.stringify(new URL('../../../../src/host/system/sim-host.ts', import.meta.url).href)}`

const program = `
  ${imports}
  const { drain } = openSimHost()
  const order = []
  for (let round = 0; round < 3; round += 1) {
    globalThis.gc()
    await new Promise((resolve) => {
      setImmediate(() => {
        queueMicrotask(() => order.push(new Error('microtask').stack.split(/\\s/)[1]))
        drain()
        order.push('drained')
        resolve()
      })
    })
  }
  process.stdout.write(order.join(' '))
`

test('pending microtasks still run after V8 has flushed its bytecode', () => {
  const flags = ['--expose-gc', '--stress-flush-code', '--input-type=module', '--eval', program]
  const child = spawnSync(process.execPath, flags, { encoding: 'utf8', timeout: 20_000 })
  expect(child.stderr).toBe('')
  expect(child.stdout).toBe('microtask drained microtask drained microtask drained')
})

test.each([
  ['off', [], 'SyntaxError'],
  ['on', ['--allow-natives-syntax'], 'true'],
])('--allow-natives-syntax stays %s', (_, flags, expected) => {
  const probe = `
    ${imports}
    openSimHost().drain()
    try { console.log(String(eval('%IsSmi(1)'))) } catch (cause) { console.log(cause.name) }
  `
  const args = [...flags, '--input-type=module', '--eval', probe]
  const child = spawnSync(process.execPath, args, { encoding: 'utf8', timeout: 20_000 })
  expect(child.stdout.trim()).toBe(expected)
})
