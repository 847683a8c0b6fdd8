/** `test/interop/postgres/connections.test.ts` compares whole connections with `psql`. */
import { expect, test } from 'vitest'
import {
  authenticationProblemOf,
  type ConnectionSettings,
  parseUrl,
  settingsOf,
} from '../../../../../src/features/postgres/core/connection-settings.ts'

const settingsOfUrl = (url: string): ConnectionSettings => settingsOf(parseUrl(url), () => 'me')

test('a URL has several hosts, and prefers TLS', () => {
  expect(settingsOfUrl('postgresql://[2001:db8::1]:6432,b,%2Frun%2Fpg:7')).toMatchObject({
    hosts: [
      { name: '2001:db8::1', port: 6432 },
      { name: 'b', port: 5432 },
      { name: '/run/pg', port: 7 },
    ],
    user: 'me',
    database: 'me',
    sslMode: 'prefer',
  })
})

test.each(['hunter/2', 'x@hunter2', 'hunter2%', '1/?hunter2=', 'hunter2%00'])(
  'the error for the unencoded password %s does not quote it',
  (password) => {
    expect(() => parseUrl(`postgres://app:${password}@db/shop`)).toThrow(
      /^(?!.*hunter).*percent-encoded/,
    )
  },
)

test.each([
  ['', false, false],
  ['?sslmode=allow', false, false],
  ['', true, true],
  ['?sslmode=disable', false, true],
])(
  'a plain-text password with "%s" on a private connection (%s) is sent: %s',
  (query, isPrivate, isSent) => {
    const authentication = { method: 'password', hasChannelBinding: false, isPrivate } as const
    expect(
      authenticationProblemOf(settingsOfUrl(`postgres://db/shop${query}`), authentication) ===
        undefined,
    ).toBe(isSent)
  },
)
