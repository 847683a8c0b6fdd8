/** A store that passes the startup probe serves every later request. Any other store is reported with its cause. */
import { expect, test } from 'vitest'
import { utf8 } from '../../../../../src/base/bytes.ts'
import { type ClusterId, nodeId } from '../../../../../src/base/id.ts'
import { openObjectStore } from '../../../../../src/features/tiered-storage/host/open-store.ts'
import { systemClock } from '../../../../../src/host/system/system-clock.ts'
import { systemEntropy } from '../../../../../src/host/system/system-entropy.ts'
import { type ObjectStore } from '../../../../../src/features/tiered-storage/ports.ts'
import { StoreCheck } from '../../../../../src/features/tiered-storage/broker/tiered/store-check.ts'
import { s3Credentials } from '../../../../processes/s3-server.ts'
import { type Deviation, s3Error, S3Mock, type S3Request } from './s3-mock.ts'

Object.assign(process.env, s3Credentials, { AWS_REGION: '', AWS_DEFAULT_REGION: '' })
const { signal } = new AbortController()

async function open(mock: S3Mock, deviation: Deviation, region = ''): Promise<ObjectStore> {
  mock.deviation = deviation
  return openObjectStore({ url: 's3://records/a', endpoint: await mock.listen(), region })
}

/** Returns what the node logs. Rejects if the node does not start. */
async function start(store: ObjectStore): Promise<string> {
  const logged: unknown[] = []
  const telemetry = { log: (...entry: unknown[]) => logged.push(entry) }
  // The timeout at startup must not depend on the speed of the machine.
  const clock = { ...systemClock(), after: () => ({ cancel: () => undefined }) }
  const ports = { clock, entropy: systemEntropy(), telemetry }
  await StoreCheck.atStart(store, { ports, clusterId: 'c' as ClusterId, nodeId: nodeId(1) })
  return logged.map((entry) => JSON.stringify(entry)).join()
}

function withHeaders(request: S3Request, changes: object): S3Request {
  return { ...request, headers: { ...request.headers, ...changes } }
}

function formOf({ method, isList, headers }: S3Request): string {
  const names = Object.keys(headers).filter((name) => /^if-|^range$|checksum|md5/.test(name))
  const isUnsigned = headers['x-amz-content-sha256'] === 'UNSIGNED-PAYLOAD'
  return [isList ? 'LIST' : method, ...names.toSorted(), isUnsigned].join()
}

const crc = 'x-amz-checksum-crc32c'
const preconditionFailed = s3Error(412, 'PreconditionFailed')

const unquotedTags: Deviation = (request) => {
  const tag = request.headers['if-match']
  if (tag === undefined) return undefined
  return tag.startsWith('"') ? preconditionFailed : withHeaders(request, { 'if-match': `"${tag}"` })
}

const ignoresUnquotedTags: Deviation = (request) =>
  request.headers['if-match']?.startsWith('"') === false
    ? withHeaders(request, { 'if-match': undefined })
    : undefined

const needsChecksum =
  (...names: string[]): Deviation =>
  ({ method, headers }) =>
    method === 'PUT' && !names.some((name) => name in headers)
      ? s3Error(400, 'InvalidRequest', 'Content-MD5 HTTP header is required for Object Lock')
      : undefined

const rejectsCrc =
  (status: number, code: string): Deviation =>
  ({ headers }) =>
    crc in headers ? s3Error(status, code) : undefined

const inIreland: Deviation = ({ headers }) =>
  headers.authorization?.includes('/eu-west-1/') === true
    ? undefined
    : { ...s3Error(301, 'PermanentRedirect'), headers: { 'x-amz-bucket-region': 'eu-west-1' } }

test.each<[string, Deviation]>([
  ['behaves like Amazon S3', () => undefined],
  ['matches only unquoted ETags, like Ceph', unquotedTags],
  ['has Object Lock', needsChecksum(crc, 'content-md5')],
  ['has Object Lock and knows only Content-MD5', needsChecksum('content-md5')],
  ['rejects CRC32C as invalid', rejectsCrc(400, 'InvalidArgument')],
  ['does not implement CRC32C', rejectsCrc(501, 'NotImplemented')],
  ['is in another region', inIreland],
])('a store that %s works, with no request form that the probe has not used', async (_, how) => {
  using mock = new S3Mock()
  const store = await open(mock, how)
  expect(await start(store)).toBe('')
  expect([...mock.objects.keys()]).toEqual([])
  const probed = mock.requests.splice(0).map(formOf)
  const swap = async (text: string, version?: string) =>
    store.swap('m', { bytes: utf8(text), version }, signal)
  const uses: Record<Exclude<keyof ObjectStore, 'url'>, () => Promise<unknown>> = {
    put: async () => store.put('r', [utf8('abc'), utf8('def')], signal),
    read: async () => String(await store.read('r', { position: 2, length: 2 }, signal)),
    swap: async () => {
      const first = await swap('1')
      await swap('2', first)
      return [await swap('3', first), await swap('4')]
    },
    get: async () => String((await store.get('m', signal))?.bytes),
    remove: async () => store.remove('r', signal),
    list: async () => store.list('', signal),
  }
  const results = []
  for (const use of Object.values(uses)) results.push(await use())
  expect(results).toEqual([undefined, 'cd', [undefined, undefined], '2', undefined, ['m']])
  expect(probed).toEqual(expect.arrayContaining(mock.requests.map(formOf)))
  expect(mock.requests).toHaveLength(9)
})

test('a stale version is never retried without quotes, even before the probe', async () => {
  using mock = new S3Mock()
  const store = await open(mock, ignoresUnquotedTags)
  await store.put('m', [utf8('1')], signal)
  expect(await store.swap('m', { bytes: utf8('2'), version: '"old"' }, signal)).toBeUndefined()
  expect(String(mock.objects.get('a/m'))).toBe('1')
})

test.each<[string, Deviation, RegExp]>([
  [
    'rejects every If-Match',
    ({ headers }) => ('if-match' in headers ? preconditionFailed : undefined),
    /rejected a conditional write whose condition held/,
  ],
  [
    'rejects quoted ETags and ignores unquoted ones',
    (request) => ignoresUnquotedTags(request) ?? unquotedTags(request),
    /overwrote an object that had changed/,
  ],
  [
    'ignores If-None-Match',
    (request) => withHeaders(request, { 'if-none-match': undefined }),
    /overwrote an object that had to be absent/,
  ],
  [
    'ignores Range',
    (request) => withHeaders(request, { range: undefined }),
    /ignores the Range header/,
  ],
  [
    'returns other bytes',
    (request) =>
      'range' in request.headers ? withHeaders(request, { range: 'bytes=0-1023' }) : undefined,
    /differs from what was written/,
  ],
  [
    'does not implement conditions',
    ({ headers }) => ('if-match' in headers ? s3Error(501, 'NotImplemented') : undefined),
    /does not implement/,
  ],
])('a node does not start on a store that %s', async (_, how, message) => {
  using mock = new S3Mock()
  await expect(start(await open(mock, how))).rejects.toMatchObject({
    code: 'unusable',
    message: expect.stringMatching(message) as unknown,
  })
})

const denied = s3Error(403, 'AccessDenied')

test.each<[string, Deviation, RegExp]>([
  [
    'a policy without GetObject',
    ({ method, isList }) => (method === 'GET' && !isList ? denied : undefined),
    /permanent.*s3:GetObject/,
  ],
  [
    'a policy that requires conditional writes',
    (request) => (/^PUT(?!.*if-)/.test(formOf(request)) ? denied : undefined),
    /permanent.*s3:PutObject/,
  ],
  ['a missing bucket', () => s3Error(404, 'NoSuchBucket'), /permanent.*create the bucket/],
  ['a wrong region setting', inIreland, /permanent.*region eu-west-1/],
  [
    'a proxy that limits request bodies',
    () => ({ status: 413, body: '<html><body>Too large<hr></body></html>' }),
    /HTTP 413.*permanent.*remote.log.object.bytes/,
  ],
  ['throttling', () => s3Error(503, 'SlowDown'), /^(?!.*permanent).*SlowDown/],
  ['an idle upload', () => s3Error(400, 'RequestTimeout'), /^(?!.*permanent).*RequestTimeout/],
  [
    'concurrent writes',
    () => s3Error(409, 'ConditionalRequestConflict'),
    /^(?!.*permanent).*Conflict/,
  ],
  [
    'a proxy without an upstream',
    () => ({ status: 502, body: '<html><body>Bad gateway<hr></body></html>' }),
    /^(?!.*permanent).*HTTP 502/,
  ],
])('a node starts despite %s, and says whether that is permanent', async (_, how, message) => {
  using mock = new S3Mock()
  expect(await start(await open(mock, how, 'us-east-1'))).toMatch(message)
})
