/**
 * Detects an OAuth configuration without an expected audience. Such a node accepts every token that the issuer has
 * signed, including tokens for other applications (RFC 7519 §4.1.3). The node logs a warning at startup, and
 * `sluice doctor` reports it.
 */

export const missingAudienceMessage =
  'OAUTHBEARER is enabled and sasl.oauthbearer.expected.audience is empty, so tokens issued for any other application are accepted. Set it to the audience of this cluster.'

/** Takes the SASL mechanisms of all listeners, and the value of `sasl.oauthbearer.expected.audience`. */
export function acceptsAnyAudience(
  mechanisms: readonly string[],
  audiences: readonly string[],
): boolean {
  return mechanisms.includes('OAUTHBEARER') && audiences.length === 0
}
