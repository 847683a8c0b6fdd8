/** Tests which HTTP connections count as local, including those through a proxy on the same host. */
import { expect, test } from 'vitest'
import {
  type HttpConnection,
  isLocalCaller,
} from '../../../../../src/protocol/http/core/local-caller.ts'

const direct: HttpConnection = {
  remoteAddress: '127.0.0.1',
  localAddress: '127.0.0.1',
  localPort: 7080,
  headerNames: ['host', 'accept', 'x-requested-with'],
  host: '127.0.0.1:7080',
}
const ownAddress = { remoteAddress: '10.0.0.1', localAddress: '10.0.0.1' }

test.each<[Partial<HttpConnection>, boolean]>([
  [{}, true],
  [{ remoteAddress: '::ffff:127.0.0.1' }, true],
  [{ remoteAddress: '::1', localAddress: '::1', host: '[::1]:7080' }, true],
  [{ host: 'localhost:8080' }, true],
  [{ host: 'LocalHost.' }, true],
  [{ host: 'broker-1:7080' }, true],
  [{ ...ownAddress, host: '10.0.0.1:7080' }, true],
  [{ remoteAddress: '10.0.0.2', localAddress: '10.0.0.1' }, false],
  [{ remoteAddress: '', localAddress: '' }, false],
  // Proxies on the same host that add no header but forward Host.
  [{ host: 'sluice.example.com' }, false],
  [{ host: 'broker-1:8080' }, false],
  [{ host: '10.0.0.1:7080' }, false],
  [{ ...ownAddress, host: '10.0.0.1:8080' }, false],
  [{ host: '127.0.0.1.example.com' }, false],
  [{ host: '' }, false],
])('a connection with %j is local: %s', (changes, isLocal) => {
  expect(isLocalCaller({ ...direct, ...changes })).toBe(isLocal)
})

test.each([
  'forwarded',
  'via',
  'x-forwarded-for',
  'x-forwarded-host',
  'x-forwarded-proto',
  'x-original-forwarded-for',
  'x-real-ip',
  'x-client-ip',
  'true-client-ip',
  'cf-connecting-ip',
  'x-envoy-external-address',
])('a request with the header %s is not local', (name) => {
  expect(isLocalCaller({ ...direct, headerNames: ['host', name] })).toBe(false)
})
