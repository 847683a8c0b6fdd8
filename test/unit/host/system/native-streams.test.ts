/** Direct reads and writes on real HTTP/2 streams. These tests fail if a new Node.js version changes its handles. */
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, constants, createServer, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { Http2Writer } from '../../../../src/host/system/sockets/direct-writes.ts'

const mib = 1024 * 1024

async function openStream() {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  onTestFinished(() => {
    session.destroy()
    server.close()
  })
  const receiving = session.request({ ':method': 'POST' })
  const [sending] = (await once(server, 'stream')) as [ServerHttp2Stream]
  sending.respond({}, { waitForTrailers: true })
  sending.once('wantTrailers', () => {
    sending.sendTrailers({})
  })
  return { sending, receiving: receiving.end() }
}

/** The first write of a process goes through the stream. */
async function writerAfterOneByte(stream: ServerHttp2Stream) {
  const writer = new Http2Writer(stream)
  await new Promise<void>((resolve) => {
    writer.write([Buffer.of(0)], 1, resolve)
  })
  return writer
}

test('direct writes keep their order with ordinary writes, and all precede the end of the stream', async () => {
  const { sending, receiving } = await openStream()
  const writer = await writerAfterOneByte(sending)
  const parts = [10, mib, 20, 30, 40, 50].map((length) => randomBytes(length))
  const written: string[] = []
  writer.write(parts.slice(0, 3), mib + 30, () => written.push('direct'))
  expect([sending.writableLength, writer.backlogBytes]).toEqual([0, mib + 30])
  sending.write(parts[3])
  sending.write(parts[4])
  writer.write([parts[5]], 50, () => written.push('queued'))
  sending.end()
  expect((await buffer(receiving)).equals(Buffer.concat([Buffer.of(0), ...parts]))).toBe(true)
  expect([written, writer.backlogBytes]).toEqual([['direct', 'queued'], 0])
})

test('a write that is waiting when its stream is reset never completes', async () => {
  const { sending, receiving } = await openStream()
  const writer = await writerAfterOneByte(sending)
  let isWritten = false
  writer.write([Buffer.alloc(mib)], mib, () => (isWritten = true))
  receiving.close(constants.NGHTTP2_CANCEL)
  await once(sending, 'close')
  await expect.poll(() => writer.backlogBytes).toBe(0)
  expect(isWritten).toBe(false)
})

test('an uncaught exception that the application survives does not corrupt the next read', () => {
  const program = new URL('surviving-reader.ts', import.meta.url).pathname
  expect(execFileSync(process.execPath, [program], { encoding: 'utf8' })).toBe('1,2')
})
