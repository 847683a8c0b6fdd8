/** Tests the `/metrics` route and its text format. */
import { EventEmitter, once } from 'node:events'
import { connect } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import {
  type HttpListenerOptions,
  openHttpListener,
} from '../../../../src/protocol/http/http-listener.ts'
import { prometheusText } from '../../../../src/protocol/http/prometheus.ts'
import { systemClock } from '../../../../src/host/system/system-clock.ts'
import { metric } from '../../../../src/ports/telemetry.ts'

async function listen(
  options: Partial<HttpListenerOptions> & Pick<HttpListenerOptions, 'metrics'>,
) {
  const { port, close } = await openHttpListener({
    host: '127.0.0.1',
    port: 0,
    whyNotReady: () => undefined,
    ...options,
  })
  onTestFinished(close)
  return port
}

test('formatting many samples yields to the event loop, and keeps their order under one header', async () => {
  const samples = Array.from({ length: 1200 }, (_, value) => ({
    labels: { partition: String(value) },
    value,
  }))
  const metrics = [samples.slice(0, 700), [], samples.slice(700)].map((part) =>
    metric('kafka_log_log_size', part),
  )
  let hasYielded = false
  setImmediate(() => (hasYielded = true))
  const text = String(await prometheusText(metrics, systemClock()))
  expect(hasYielded).toBe(true)
  expect(text.split('\n').slice(1)).toEqual([
    '# TYPE kafka_log_log_size gauge',
    ...samples.map(({ value }) => `kafka_log_log_size{partition="${value}"} ${value}`),
    '',
  ])
})

test.each([
  ['a"b', 'a\\"b'],
  ['a\\b', 'a\\\\b'],
  ['a\nb', 'a\\nb'],
  ['größe', 'größe'],
])('the label value %j is written as %s', async (consumergroup, written) => {
  const lag = metric('kafka_consumergroup_lag', [{ labels: { consumergroup }, value: 1 }])
  expect(String(await prometheusText([lag], systemClock()))).toContain(
    `{consumergroup="${written}"} 1\n`,
  )
})

test('requests that arrive during a scrape share it, and a later request starts a new one', async () => {
  const arrived = new EventEmitter()
  let scrapeCount = 0
  const port = await listen({
    metrics: async () => {
      const result = [metric('sluice_metadata_version', (scrapeCount += 1))]
      if (scrapeCount === 1) await once(arrived, 'readyz')
      return result
    },
    whyNotReady: () => {
      arrived.emit('readyz')
      return undefined
    },
  })
  // Pipelining fixes the order of arrival, so `/readyz` ends the scrape only after both requests have arrived.
  const socket = connect(port, '127.0.0.1')
  let responses = ''
  socket.on('data', (chunk) => (responses += String(chunk)))
  socket.write('GET /metrics HTTP/1.1\r\nhost: a\r\n\r\n'.repeat(2))
  socket.write('GET /readyz HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n')
  await once(socket, 'close')
  expect(responses.match(/^sluice_metadata_version 1$/gm)).toHaveLength(2)
  const later = await fetch(`http://127.0.0.1:${port}/metrics`)
  expect(await later.text()).toContain('\nsluice_metadata_version 2\n')
})

test('a failed scrape returns 503 and does not affect the next one', async () => {
  let isStarted = false
  const port = await listen({
    metrics: async () => (isStarted ? [] : Promise.reject(new Error('starting'))),
  })
  expect((await fetch(`http://127.0.0.1:${port}/metrics`)).status).toBe(503)
  isStarted = true
  expect((await fetch(`http://127.0.0.1:${port}/metrics`)).status).toBe(200)
})

test('an infinite value is written as +Inf', async () => {
  const age = metric('sluice_backup_restore_point_age_seconds', Infinity)
  expect(String(await prometheusText([age], systemClock()))).toMatch(/_seconds \+Inf\n$/)
})
