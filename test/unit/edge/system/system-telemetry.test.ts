/** The names in a node's log lines. */
import { expect, test } from 'vitest'
import { systemTelemetry } from '../../../../src/edge/system/system-telemetry.ts'
import { standardEventNames } from '../../../../src/engine/ports/log-event-names.ts'

function lineOf(event: string): unknown {
  let line = ''
  const destination = { write: (text: string) => (line += text) }
  systemTelemetry({ level: 'info', base: {}, destination }).log('warn', event, { reason: 'full' })
  return JSON.parse(line)
}

test('a deprecated event keeps its name in msg, and has its standard name in event', () => {
  for (const [msg, event] of standardEventNames)
    expect(lineOf(msg)).toMatchObject({ msg, event, reason: 'full' })
})

test('an event with one name has no event field', () => {
  expect(lineOf('broker-fenced')).not.toHaveProperty('event')
})
