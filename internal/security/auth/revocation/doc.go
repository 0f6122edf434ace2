// Package revocation decides whether the certificates of a verified chain are revoked, by revocation lists from files or
// distribution points (RFC 5280) and by OCSP (RFC 6960). docs/reference/security.md has the rules for users.
//
// Invariants (tests cite them):
//
//	revocation.V1  A list or an answer counts only if the certificate's issuer, or a responder that it has appointed, has signed it.
//	revocation.V2  A revocation counts for as long as it is known, even after its list has expired or a fetch has failed.
//	revocation.V3  Only addresses in chains that the trust store accepts are contacted. Fetches are bounded in time, size and number.
//	revocation.V4  A certificate of unknown status is refused only if the checker is strict, and it is reported either way.
//	revocation.V5  A list that verifies is not replaced by one that does not.
package revocation
