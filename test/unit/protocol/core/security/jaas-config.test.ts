/** Tests the parsing of credentials from `sasl.jaas.config`. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { readJaasCredentials } from '../../../../../src/protocol/core/security/jaas-config.ts'

const module = 'org.apache.kafka.common.security.scram.ScramLoginModule required'

// The results of Kafka's `JaasConfig`, except for the last four cases: Kafka requires the login module and the
// semicolon.
test.each([
  [`${module} username="admin" password="secret";`, 'secret'],
  [`${module} username='admin' password='with blank';`, 'with blank'],
  [`${module} username=admin password=plain ;`, 'plain'],
  [`${module} username = "admin"\n  password = "two lines";`, 'two lines'],
  [`${module} username="admin" password="a\\"b\\\\c'd;e=f";`, `a"b\\c'd;e=f`],
  [`${module} username="admin" password="\\t\\101\\x";`, '\tAx'],
  [`${module} username="admin" password="first" password="last";`, 'last'],
  [`${module} username="admin" password="a"b";`, undefined],
  [`${module} username="admin" password="a" b";`, undefined],
  [`${module} username="admin" password=abc;def;`, undefined],
  [`${module} username="admin" password=a"b;`, undefined],
  [`${module} username="admin" password="a;`, undefined],
  [`${module} username="admin" password=;`, undefined],
  [`${module} username="admin";`, undefined],
  [`${module};`, undefined],
  [`${module} username="admin" password="new" /* password="old" */;`, 'new'],
  [`${module} username="admin" password=new/* password='old */;`, 'new'],
  [`${module} username="admin" password="new" // password="old"\n;`, 'new'],
  [`${module} username="admin" password=new// password=old\n;`, 'new'],
  [`${module} username="admin" password=/* "a */'new'; // it's new`, 'new'],
  [`${module} username="admin" password="a /* b */ // c";`, 'a /* b */ // c'],
  [`${module} username="admin" password="new" /* password="old";`, 'new'],
  [`${module} username=admin password=ab//cd;`, 'ab//cd'],
  ['username="admin" password="secret"', 'secret'],
  [`${module} username=admin password=c2VjcmV0/Q==;`, 'c2VjcmV0/Q=='],
])('%s', (text, password) => {
  expect(readJaasCredentials(text)).toEqual(
    password === undefined ? undefined : { username: 'admin', password },
  )
})

test('any quoted password with escaped quotes and backslashes is read unchanged', async () => {
  const password = fc.string({ unit: 'grapheme' }).filter((text) => !/[\r\n]/.test(text))
  await fc.assert(
    fc.property(password, fc.constantFrom('"', "'"), (secret, quote) => {
      const quoted = quote + secret.replaceAll(/["'\\]/g, '\\$&') + quote
      const text = `${module} username="admin" password=${quoted};`
      expect(readJaasCredentials(text)).toEqual({ username: 'admin', password: secret })
    }),
  )
})
