/**
 * What `make test SUITE=spec-long` checks. README.md explains the bounds. A line that names no writes has all 25 pairs.
 */

/** Within these bounds, no state may have a fault. */
export const SOUND: readonly string[] = [
  // Three drives: F = W.
  "2+1 fences=1",
  "2+1 fences=2 late=1",
  "2+1 fences=3 late=1 prompt=second",
  "2+1 fences=2 late=1 prompt=second slow=fence",
  "2+1 fences=1 late=1 prompt=second slow=read",
  "2+1 fences=1 idle=1 prompt=second forgets=1",
  "2+1 fences=2 late=1 prompt=second crashes=1",
  "2+1 fences=1 late=0 prompt=second hints=1",

  // F > W: a put that a majority has accepted can still be rolled back.
  "2+1 F=3 fences=1",
  "2+1 F=3 fences=2 prompt=second",
  "2+1 F=3 fences=1 late=1 prompt=second crashes=1",
  "2+1 F=3 fences=2 late=1 prompt=second crashes=1 first=put,put-if",

  // Four drives: half of them can answer a read, and cannot decide.
  "2+2 fences=1 late=1",
  "2+2 fences=2 late=1 prompt=second",
  "2+2 fences=1 late=1 prompt=second forgets=1",
  "2+2 fences=2 late=0 first=remove-if second=remove-if",

  // One of four drives is replaced, and rebuilt.
  "2+2 replaces=1 fences=1 late=0 prompt=second",
  "2+2 replaces=1 fences=2 late=0 forgets=1 prompt=second first=patch second=put slot=3",

  // Two of four drives are being rebuilt, so a removal has F > W.
  "2+2 rebuilding=2 fences=1 late=0 prompt=second first=put,patch,remove second=put,remove",
  "2+2 rebuilding=2 fences=1 late=0 forgets=2 prompt=second first=remove second=patch slot=2",

  // A drive is replaced while another drive is being rebuilt.
  "2+2 replaces=1 rebuilding=1 fences=0 late=0 prompt=second first=put second=remove",

  // Six drives, with no late message. Two fences for all pairs of writes take hours: see README.md.
  "3+3 fences=1 late=0 prompt=second",
  "4+2 F=5 fences=1 late=0 prompt=second",
  "3+3 fences=2 late=0 prompt=second first=put second=remove-if slot=1",
];

/** What `make test SUITE=spec` checks, in about a minute. */
export const SHORT: readonly string[] = ["2+1 fences=1 prompt=second"];

/** Each takes one rule out, and must have a fault. */
export const FAULTY: readonly string[] = [
  "2+1 without=one_doubt fences=1 first=put-if second=put slot=1",
  "2+1 without=condition fences=0 first=put-if second=put-if",
  "2+1 without=forgotten_is_unknown fences=1 prompt=second forgets=1 first=put second=put-if slot=1",
  "2+1 without=rollback_is_fenced fences=2 prompt=second first=patch second=put slot=3",
  "2+1 without=forward_is_fenced fences=4 late=1 prompt=second first=patch second=put slot=5",
  "2+1 without=precommit_is_fenced F=3 fences=2 prompt=second first=put second=put slot=1",
  "2+1 without=floor_above_promise fences=1 idle=1 forgets=1 first=patch second=put-if slot=2",
  "2+1 without=version_is_evidence fences=1 prompt=second forgets=1 first=patch second=patch slot=1",
  "2+1 without=rival_is_no_evidence fences=1 first=put second=put slot=1",
  "2+1 without=superseded_is_not_settled fences=2 prompt=second first=put-if second=put-if slot=1",
  "2+1 without=absence_counts fences=1 prompt=second forgets=1 first=remove-if second=put slot=1",
  "2+1 without=forwarded_are_not_fast fences=2 prompt=second first=patch second=put slot=3",
  "3+2 without=precommits_are_not_short F=5 fences=2 late=0 prompt=second first=put second=put slot=3",
  "2+1 without=reader_skips_absent fences=1 first=remove-if second=put-if slot=1",
  "2+1 without=second_look fences=0 late=1 slow=read first=put second=put",
  "2+2 without=second_look_at_disregarded fences=0 late=1 slow=read forgets=1 prompt=second first=put second=remove-if",
  "2+1 without=second_look_at_restored fences=1 late=1 slow=read prompt=second first=put second=put slot=1",
  "2+1 without=guards fences=1 first=remove-if second=remove-if slot=1",
  "2+1 without=removal_needs_credit fences=1 prompt=second first=remove-if second=remove-if slot=1",
  "2+1 without=only_keepers_are_against fences=2 prompt=second first=remove-if second=put-if slot=1",
  "2+1 without=aborted_lacks_sources fences=2 prompt=second first=patch second=put slot=3",
  "2+1 without=late_settle_is_not_clean fences=2 late=1 slow=fence prompt=second first=remove-if second=put slot=3",
  "2+1 without=rival_first fences=1 first=remove-if second=put-if slot=1",
  "2+1 without=target_has_nothing_newer fences=1 prompt=first first=patch second=patch slot=1",
  "2+1 without=commit_needs_precommit F=3 fences=2 prompt=second first=put second=put slot=3",
  "2+2 without=replaced_is_inconclusive replaces=1 fences=1 late=0 prompt=first first=put second=put slot=2",
  "2+2 without=replaced_stands_in replaces=1 fences=1 late=0 prompt=second first=patch second=put slot=2",
  "2+2 without=replaced_takes_it replaces=1 fences=1 late=0 prompt=second first=remove-if second=put slot=1",
  "2+2 without=patch_waits_for_rebuild replaces=1 fences=1 late=0 prompt=first first=put second=patch slot=1",
  "2+2 without=stand_in_is_no_witness replaces=1 fences=2 late=0 forgets=1 prompt=second first=patch second=put slot=3",
  "2+2 without=spare_witness replaces=1 fences=2 late=0 forgets=1 prompt=second first=patch second=put slot=3",
  "2+2 without=removal_quorum_grows rebuilding=2 late=0 forgets=2 prompt=second first=remove second=patch slot=2",
  "2+2 without=leftover_is_not_lost replaces=1 rebuilding=1 fences=0 late=0 prompt=second first=put second=remove",
  "2+1 without=hint_spares_later_put hints=1 fences=0 first=remove second=put",
  "2+1 without=data_outlasts_doubt fences=1 prompt=second crashes=1 first=put second=put",
  "2+1 without=abort_voters_remember form=paxos fences=2 forgets=1 prompt=second first=patch second=put slot=3",
];
