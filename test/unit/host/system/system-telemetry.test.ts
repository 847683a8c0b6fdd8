/** The names in a node's log lines. */
import { expect, test } from 'vitest'
import { systemTelemetry } from '../../../../src/host/system/system-telemetry.ts'

function lineOf(event: string): unknown {
  let line = ''
  const destination = { write: (text: string) => (line += text) }
  systemTelemetry({ level: 'info', base: {}, destination }).log('warn', event, { reason: 'full' })
  return JSON.parse(line)
}

test('a line has the name of its event in msg, beside its fields', () => {
  expect(lineOf('extent-corrupt')).toMatchObject({ msg: 'extent-corrupt', reason: 'full' })
})
