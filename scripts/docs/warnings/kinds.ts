/**
 * The closed set of reasons for which Sluice may warn. A loss or a wrong result is none of them: the product computes the
 * right result, waits, or rejects the call.
 */

export const warningKinds = {
  waits:
    'Nothing is lost. Sluice waits, retries or keeps the record for later. A handler may run again, as at-least-once delivery allows.',
  stops: 'A call failed or some work stopped, and its caller or operator gets the error.',
  requested: 'An option, a setting or a command asked for this effect.',
  input:
    'The input is used exactly as documented, or has no effect on any record. Its author may have meant something else.',
  advice: 'A report on state, performance or configuration. No record or result is affected.',
  kafka: 'Kafka’s protocol, formats or clients define this behaviour.',
  outside: 'It depends on a system or a function that Sluice cannot see or control.',
  hardware:
    'Failed hardware or an operator destroyed data. Sluice repairs what a replica or a backup has, and reports the rest.',
  'known-fault':
    '**Not harmless.** Data may be lost or exposed, or a result may be wrong, and Sluice continues.',
}

export type WarningKind = keyof typeof warningKinds

export function isWarningKind(name: string): name is WarningKind {
  return Object.hasOwn(warningKinds, name)
}
