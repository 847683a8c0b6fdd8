/** An HTTP/2 connection has 2^30 stream IDs for its client, and each unary call takes one. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { type ClientHttp2Session, type Http2Stream } from 'node:http2'
import { expect, onTestFinished, test } from 'vitest'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { faultCodeOf, pair, producedAt, produceOf } from '../fixture.ts'

const lastStreamId = 2 ** 31 - 1
const options = { timeoutMs: 20_000 }

const served = reject('NOT_CONTROLLER', 'served')

test.each(['unary call', 'new stream'])(
  'after a %s finds no stream ID left, the channel continues on a new connection',
  async (kind) => {
    let session: ClientHttp2Session | undefined
    const onCreated = (message: unknown): void => {
      session ??= (message as { stream: Http2Stream }).stream.session as ClientHttp2Session
    }
    subscribe('http2.client.stream.created', onCreated)
    onTestFinished(() => {
      unsubscribe('http2.client.stream.created', onCreated)
    })
    await using both = await pair({
      produce: async () => Promise.resolve(producedAt(1)),
      'describe-quorum': async () => Promise.resolve(served),
    })
    const call = async () => both.channel.request('describe-quorum', {}, options)
    const produce = async () => both.channel.request('produce', produceOf(10), options)
    await call()
    ;(session as unknown as { setNextStreamID: (id: number) => void }).setNextStreamID(lastStreamId)
    expect(await call()).toEqual(served)
    expect(await faultCodeOf(kind === 'unary call' ? call() : produce())).toBe('disconnected')
    expect([await call(), await produce()]).toEqual([served, producedAt(1)])
  },
)
