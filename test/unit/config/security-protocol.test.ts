/** Tests the parsing and validation of `listener.security.protocol.map`. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { protocolOf, validateProtocolMap } from '../../../src/config/security-protocol.ts'

type Mapped = Parameters<typeof validateProtocolMap>[0]

const mapped = (...entries: readonly string[]): Mapped => ({
  'listener.security.protocol.map': entries,
  'controller.listener.names': ['SSL'],
})

test('a listener’s protocol comes from the map, then from its name, and defaults to PLAINTEXT', () => {
  const settings = mapped('INSIDE:SSL', 'outside:sasl_ssl', 'SSL:PLAINTEXT')
  const protocols = ['INSIDE', 'Outside', 'SSL', 'SASL_PLAINTEXT', 'CLIENT'].map((name) =>
    protocolOf(settings, name),
  )
  expect(protocols).toEqual(['SSL', 'SASL_SSL', 'PLAINTEXT', 'SASL_PLAINTEXT', 'PLAINTEXT'])
})

test('a map with an invalid, duplicate or missing entry is rejected', () => {
  expect(validateProtocolMap(mapped(), ['CLIENT', 'CONTROLLER'])).toBe(undefined)
  expect(validateProtocolMap(mapped('client:SSL', 'SSL:SSL'), ['CLIENT', 'SSL'])).toBe(undefined)
  expect(validateProtocolMap(mapped('CLIENT:TLS'), ['CLIENT'])).toContain("not 'CLIENT:TLS'")
  expect(validateProtocolMap(mapped('A:PLAINTEXT:SSL'), [])).toContain("not 'A:PLAINTEXT:SSL'")
  expect(validateProtocolMap(mapped('A:SSL', 'a:SSL'), [])).toContain('lists A twice')
  expect(validateProtocolMap(mapped('CLEINT:SSL'), ['CLIENT'])).toContain('add CLIENT:SSL')
  const controllers = { ...mapped('CLIENT:SSL'), 'controller.listener.names': ['CONTROLLER'] }
  expect(validateProtocolMap(controllers, ['CLIENT'])).toContain('the listener CONTROLLER')
})

test('a map entry is split at its last colon, as in Kafka, or is rejected', async () => {
  const unit = fc.constantFrom('a', 'B', ':', ':', ' ', 'SSL', 'plaintext', 'SASL_')
  await fc.assert(
    fc.property(
      fc.string({ unit, maxLength: 3 }),
      fc.constantFrom(':SSL', ': ssl', ':SSL:', ':SSL:a'),
      (start, end) => {
        const entry = `A${start}${end}`
        if (validateProtocolMap(mapped(entry), []) !== undefined) return
        const at = entry.lastIndexOf(':')
        expect(protocolOf(mapped(entry), entry.slice(0, at).trim())).toBe(
          entry
            .slice(at + 1)
            .trim()
            .toUpperCase(),
        )
      },
    ),
  )
})
