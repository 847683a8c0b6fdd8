/**
 * A real S3-compatible server for tests: SeaweedFS on free loopback ports, behind a proxy that injects faults. Needs
 * the `weed` program: run `micromamba create -p DIR -c conda-forge seaweedfs`, then add DIR/bin to PATH.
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
import { optionalModule } from '../../src/host/system/optional-module.ts'
import { until } from '../chaos/until.ts'
import { freePort } from './free-port.ts'

/**
 * A fault that the proxy injects:
 * - `busy`: responds with 503.
 * - `reset`: the request takes effect, and then the connection is reset.
 * - `cut`: the response body is truncated.
 * - `hung`: there is no response.
 * - `unconditional`: a write whose precondition fails is reported as successful.
 */
export type S3Fault = 'busy' | 'reset' | 'cut' | 'hung' | 'unconditional'

export interface S3Server extends AsyncDisposable {
  /** The endpoint of the proxy. */
  readonly endpoint: string
  /** The endpoint of SeaweedFS itself, without fault injection. */
  readonly directEndpoint: string
  readonly bucket: string
  readonly pid: number
  /** Starts the proxy on another local address, such as that of a container network, and returns the endpoint. */
  readonly listenAt: (address: string) => Promise<string>
  /** Chooses the fault, if any, for each request through the proxy. */
  faults: (request: IncomingMessage) => S3Fault | undefined
}

/**
 * The environment for every process that uses the server. Without keys, the AWS SDK would query the instance metadata
 * service.
 */
export const s3Credentials = {
  AWS_ACCESS_KEY_ID: 'test-key',
  AWS_SECRET_ACCESS_KEY: 'test-secret',
  AWS_EC2_METADATA_DISABLED: 'true',
} as const

// Set at module load, because pooled command processes may start before the server, and pass their environment to
// nodes.
Object.assign(process.env, s3Credentials)

const host = '127.0.0.1'
const bucket = 'records'
const startMsMax = 120_000

export function hasS3Server(): boolean {
  return spawnSync('weed', ['version'], { stdio: 'ignore', timeout: 20_000 }).status === 0
}

/** Starts the server with one empty bucket. */
export async function startS3Server(): Promise<S3Server> {
  if (!hasS3Server()) throw new Error('SeaweedFS is needed: the program weed is not in PATH')
  const directory = await mkdtemp(join(tmpdir(), 'sluice-s3-'))
  const port = await freePort()
  const child = spawn('weed', await argumentsOf(directory, port), {
    stdio: 'ignore',
    cwd: directory,
  })
  const exited = once(child, 'exit')
  const kill = (): void => {
    child.kill('SIGKILL')
  }
  process.once('exit', kill)
  const proxies: Server[] = []
  const listenAt = async (address: string): Promise<string> => {
    // Node would treat an empty address as all interfaces.
    if (!isIPv4(address)) throw new Error(`the S3 server cannot listen at '${address}'`)
    const proxy = createServer((incoming, outgoing) => {
      forward({ incoming, outgoing, port }, server.faults(incoming))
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
      await exited
      await rm(directory, { recursive: true, force: true })
    },
  }
  await createBucket(server.directEndpoint).catch(async (cause: unknown) => {
    await server[Symbol.asyncDispose]()
    throw cause
  })
  return server
}

async function argumentsOf(directory: string, s3Port: number): Promise<readonly string[]> {
  const credentials = [
    { accessKey: s3Credentials.AWS_ACCESS_KEY_ID, secretKey: s3Credentials.AWS_SECRET_ACCESS_KEY },
  ]
  const identities = [{ name: 'test', credentials, actions: ['Admin', 'Read', 'Write', 'List'] }]
  await writeFile(join(directory, 's3.json'), JSON.stringify({ identities }))
  await mkdir(join(directory, 'data'))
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
      // Without this, the master waits 15 s for its peers.
      '-master.peers=none',
      ...ports,
    ],
    ...[
      '-volume.max=0',
      '-master.volumeSizeLimitMB=256',
      `-filer.localSocket=${join(directory, 'filer')}`,
    ],
    ...['-s3', `-s3.port=${s3Port}`, `-s3.port.grpc=${await freePort()}`, '-s3.port.iceberg=0'],
    ...['-s3.config=s3.json', `-s3.localSocket=${join(directory, 's3')}`],
  ]
}

async function createBucket(endpoint: string): Promise<void> {
  type Call = (input: object) => Promise<unknown>
  const { S3 } = (await optionalModule('@aws-sdk/client-s3')) as {
    readonly S3: new (
      options: object,
    ) => Record<'createBucket' | 'putObject' | 'deleteObject', Call>
  }
  const client = new S3({ endpoint, region: 'us-east-1', forcePathStyle: true, maxAttempts: 1 })
  await until('SeaweedFS creates a bucket', startMsMax, async () =>
    client.createBucket({ Bucket: bucket }).catch(() => undefined),
  )
  const probe = { Bucket: bucket, Key: 'ready' }
  // SeaweedFS accepts the first object at once, but the second only after it has allocated a volume.
  for (const which of ['first', 'second'])
    await until(`SeaweedFS accepts a ${which} object`, startMsMax, async () =>
      client.putObject({ ...probe, Body: 'x'.repeat(5000) }).catch(() => undefined),
    )
  await client.deleteObject(probe)
}

function forward(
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
  // The signature covers the Host header, so forward it unchanged.
  const { method, url: path, headers } = incoming
  const upstream = request({ host, port, method, path, headers, agent: false }, (response) => {
    if (fault === 'reset') outgoing.destroy()
    else if (fault === 'unconditional' && response.statusCode === 412)
      outgoing.writeHead(200, { etag: '"other"' }).end()
    else outgoing.writeHead(response.statusCode ?? 500, response.headers)
    if (outgoing.destroyed || outgoing.writableEnded) response.resume()
    else if (fault !== 'cut') response.pipe(outgoing)
    else {
      const disconnect = (): void => {
        outgoing.destroy()
      }
      response.once('data', (chunk: Buffer) =>
        outgoing.write(chunk.subarray(0, chunk.length >> 1), disconnect),
      )
      response.on('end', () => setImmediate(disconnect))
    }
    response.on('error', () => outgoing.destroy())
  })
  upstream.on('error', () => outgoing.destroy())
  incoming.on('error', () => upstream.destroy())
  incoming.pipe(upstream)
}
