/** Schedule definitions, with their topics, that a form or a command easily changes by accident. */

export const bytes = Uint8Array.from({ length: 3000 }, (_, at) => at * 7)
export const headers = [
  { name: 'b', value: Uint8Array.of(255, 10) },
  { name: '1', value: undefined },
  { name: '1', value: new Uint8Array(0) },
  { name: ' a=b', value: new TextEncoder().encode('two\r\nlines') },
  { name: 'b', value: new TextEncoder().encode('base64:AA==') },
]
export const definitions = {
  binary: [
    'jobs',
    {
      cron: '0 9 1 1 *',
      timeZone: 'Asia/Kolkata',
      catchUpMs: 1,
      key: bytes,
      value: bytes,
      headers,
    },
  ],
  text: ['jobs', { everyMs: 86_400_001, catchUpMs: 0, key: '', value: '\uFEFF two\r\nlines ' }],
  limited: [
    'jobs',
    {
      everyMs: 1000,
      startAtMs: 4e12 + 1,
      endAtMs: 5e12,
      countMax: 7,
      skipIfUnfinishedIn: 'workers',
      value: 'x',
    },
  ],
  tombstone: ['jobs', { cron: '@yearly', value: undefined }],
  avro: ['typed', { cron: '@yearly', value: Uint8Array.of(0, 0, 0, 0, 1, 2, 120) }],
  'text-despite-schema': ['mixed', { cron: '@yearly', value: 'not JSON ü' }],
} as const
