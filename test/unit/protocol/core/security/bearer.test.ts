/** Tests the parsing of the SASL/OAUTHBEARER client message. */
import { expect, test } from 'vitest'
import { utf8 } from '../../../../../src/base/bytes.ts'
import { bearerMessage, readBearer } from '../../../../../src/protocol/core/security/bearer.ts'

test('the token is read from every valid form of the client message', () => {
  expect(readBearer(bearerMessage('abc.d-e_f.~+/='))).toEqual({ token: 'abc.d-e_f.~+/=' })
  const read = (text: string): unknown => readBearer(utf8(text))
  expect(read('n,a=,\u0001auth=Bearer abc\u0001\u0001')).toEqual({ token: 'abc' })
  expect(read('n,a=ann,\u0001auth=Bearer abc\u0001\u0001')).toEqual({
    token: 'abc',
    authzid: 'ann',
  })
  // Extensions (KIP-342) can come before or after the token.
  expect(read('n,,\u0001x=1\u0001auth=bearer abc\u0001traceId=7\u0001\u0001')).toEqual({
    token: 'abc',
  })
})

test('a malformed message is rejected', () => {
  const others = [
    '',
    'abc',
    'n,,\u0001auth=Bearer \u0001\u0001',
    'n,,\u0001auth=Basic abc\u0001\u0001',
    'n,,\u0001auth=Bearer abc',
    'p=tls-unique,,\u0001auth=Bearer abc\u0001\u0001',
  ]
  for (const text of others) expect(readBearer(utf8(text))).toBeUndefined()
  expect(readBearer(Uint8Array.of(0xff))).toBeUndefined()
})
