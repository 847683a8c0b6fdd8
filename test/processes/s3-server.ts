/**
 * A real server that speaks S3, for one test or run: SeaweedFS on free ports of 127.0.0.1, behind a proxy that fails when it is told to. It needs
 * the program `weed`: `micromamba create -p DIR -c conda-forge seaweedfs`, then DIR/bin in PATH.
 */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import {
  createServer,
  type IncomingMessage,
  request,
  type Server,
  type ServerResponse,
} from 'node:http'
import { type AddressInfo, isIPv4 } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { optionalModule } from '../../src/edge/system/optional-module.ts'
import { until } from '../chaos/until.ts'
import { freePort } from './free-port.ts'

/**
 * `busy`: 503. `reset`: the request happens, and its connection breaks. `cut`: half of the answer's body comes. `hung`: no answer.
 * `unconditional`: a write whose condition does not hold is answered as done.
 */
export type S3Fault = 'busy' | 'reset' | 'cut' | 'hung' | 'unconditional'

export interface S3Server extends AsyncDisposable {
  /** Of the proxy. */
  readonly endpoint: string
  /** Of the server itself. */
  readonly directEndpoint: string
  readonly bucket: string
  readonly pid: number
  /** Opens the proxy on one more address of this machine, such as that in a network of containers. Gives the endpoint. */
  readonly listenAt: (address: string) => Promise<string>
  /** Says of each request through the proxy how it fails, if it does. */
  faults: (request: IncomingMessage) => S3Fault | undefined
}

/** For every process that talks to the server. Without keys Amazon's SDK would ask the address at which clouds hand out roles. */
export const s3Login = {
  AWS_ACCESS_KEY_ID: 'test-key',
  AWS_SECRET_ACCESS_KEY: 'test-secret',
  AWS_EC2_METADATA_DISABLED: 'true',
} as const

// Set when this file is loaded: processes that are kept for commands may begin before the server does, and hand their variables on to nodes.
Object.assign(process.env, s3Login)

const host = '127.0.0.1'
const bucket = 'records'
const startMsMax = 120_000

export function hasS3Server(): boolean {
  return spawnSync('weed', ['version'], { stdio: 'ignore', timeout: 20_000 }).status === 0
}

/** Starts it with one empty bucket. */
export async function startS3Server(): Promise<S3Server> {
  if (!hasS3Server()) throw new Error('SeaweedFS is needed: the program weed is not in PATH')
  const folder = await mkdtemp(join(tmpdir(), 'sluice-s3-'))
  const port = await freePort()
  const child = spawn('weed', await argumentsOf(folder, port), { stdio: 'ignore', cwd: folder })
  const ended = once(child, 'exit')
  const kill = (): void => {
    child.kill('SIGKILL')
  }
  process.once('exit', kill)
  const proxies: Server[] = []
  const listenAt = async (address: string): Promise<string> => {
    // Node takes an empty address for all addresses of the machine.
    if (!isIPv4(address)) throw new Error(`the S3 server cannot listen at '${address}'`)
    const proxy = createServer((incoming, outgoing) => {
      pass({ incoming, outgoing, port }, server.faults(incoming))
    })
    proxies.push(proxy)
    await once(proxy.listen(0, address), 'listening')
    return `http://${address}:${(proxy.address() as AddressInfo).port}`
  }
  const server: S3Server = {
    endpoint: await listenAt(host),
    listenAt,
    directEndpoint: `http://${host}:${port}`,
    bucket,
    pid: child.pid ?? 0,
    faults: () => undefined,
    [Symbol.asyncDispose]: async () => {
      for (const proxy of proxies) proxy.close().closeAllConnections()
      process.off('exit', kill)
      kill()
      await ended
      await rm(folder, { recursive: true, force: true })
    },
  }
  await makeBucket(server.directEndpoint).catch(async (cause: unknown) => {
    await server[Symbol.asyncDispose]()
    throw cause
  })
  return server
}

async function argumentsOf(folder: string, s3Port: number): Promise<readonly string[]> {
  const credentials = [
    { accessKey: s3Login.AWS_ACCESS_KEY_ID, secretKey: s3Login.AWS_SECRET_ACCESS_KEY },
  ]
  const identities = [{ name: 'test', credentials, actions: ['Admin', 'Read', 'Write', 'List'] }]
  await writeFile(join(folder, 's3.json'), JSON.stringify({ identities }))
  await mkdir(join(folder, 'data'))
  const ports = []
  for (const part of ['master.port', 'volume.port', 'filer.port'])
    ports.push(`-${part}=${await freePort()}`, `-${part}.grpc=${await freePort()}`)
  return [
    ...[
      'server',
      '-dir=data',
      `-ip=${host}`,
      `-ip.bind=${host}`,
      '-master.telemetry=false',
      // Without it the server waits 15 s for others of its kind.
      '-master.peers=none',
      ...ports,
    ],
    ...[
      '-volume.max=0',
      '-master.volumeSizeLimitMB=256',
      `-filer.localSocket=${join(folder, 'filer')}`,
    ],
    ...['-s3', `-s3.port=${s3Port}`, `-s3.port.grpc=${await freePort()}`, '-s3.port.iceberg=0'],
    ...['-s3.config=s3.json', `-s3.localSocket=${join(folder, 's3')}`],
  ]
}

async function makeBucket(endpoint: string): Promise<void> {
  type Call = (input: object) => Promise<unknown>
  const { S3 } = (await optionalModule('@aws-sdk/client-s3')) as {
    readonly S3: new (
      options: object,
    ) => Record<'createBucket' | 'putObject' | 'deleteObject', Call>
  }
  const client = new S3({ endpoint, region: 'us-east-1', forcePathStyle: true, maxAttempts: 1 })
  await until('SeaweedFS makes a bucket', startMsMax, async () =>
    client.createBucket({ Bucket: bucket }).catch(() => undefined),
  )
  const place = { Bucket: bucket, Key: 'ready' }
  // It takes the first object at once, and the second only when it has a volume for it.
  for (const which of ['first', 'second'])
    await until(`SeaweedFS takes a ${which} object`, startMsMax, async () =>
      client.putObject({ ...place, Body: 'x'.repeat(5000) }).catch(() => undefined),
    )
  await client.deleteObject(place)
}

function pass(
  {
    incoming,
    outgoing,
    port,
  }: { incoming: IncomingMessage; outgoing: ServerResponse; port: number },
  fault: S3Fault | undefined,
): void {
  if (fault === 'hung') return
  if (fault === 'busy') {
    incoming.resume()
    outgoing.writeHead(503).end('<Error><Code>SlowDown</Code><Message>Slow down.</Message></Error>')
    return
  }
  // The signature covers the header Host, so it goes on as it came.
  const { method, url: path, headers } = incoming
  const onward = request({ host, port, method, path, headers, agent: false }, (answer) => {
    if (fault === 'reset') outgoing.destroy()
    else if (fault === 'unconditional' && answer.statusCode === 412)
      outgoing.writeHead(200, { etag: '"other"' }).end()
    else outgoing.writeHead(answer.statusCode ?? 500, answer.headers)
    if (outgoing.destroyed || outgoing.writableEnded) answer.resume()
    else if (fault !== 'cut') answer.pipe(outgoing)
    else {
      const breakOff = (): void => {
        outgoing.destroy()
      }
      answer.once('data', (chunk: Buffer) =>
        outgoing.write(chunk.subarray(0, chunk.length >> 1), breakOff),
      )
      answer.on('end', () => setImmediate(breakOff))
    }
    answer.on('error', () => outgoing.destroy())
  })
  onward.on('error', () => outgoing.destroy())
  incoming.on('error', () => onward.destroy())
  incoming.pipe(onward)
}
