/*
 * The rules that a run can take out, to show that the checker then finds a fault. Each names the step that has it.
 * cases.ts has the bounds within which that fault shows.
 */
#define RULE(rule) (without != rule)

#define one_doubt 1                   /* D1 */
#define condition 2                   /* D1 */
#define forgotten_is_unknown 3        /* D3 */
#define rollback_is_fenced 4          /* D4 */
#define undone_is_remembered 5        /* D4 */
#define undone_precommit_is_unknown 6 /* D4 */
#define forward_is_fenced 7           /* D5 */
#define precommit_is_fenced 8         /* D6 */
#define floor_above_promise 9         /* D7 */

#define version_is_evidence 10        /* E1 */
#define rival_is_no_evidence 11       /* E1 */
#define superseded_is_not_settled 12  /* E2 */
#define absence_counts 13             /* E3 */
#define forwarded_are_not_fast 14     /* T1 */
#define precommits_are_not_short 15   /* T1 */

#define reader_skips_absent 16        /* R1 */
#define second_look 17                /* R3 */
#define second_look_at_disregarded 18 /* R3 */

#define guards 19                     /* W2 */
#define remover_is_no_guard 20        /* W2 */
#define removal_needs_credit 21       /* W5 */
#define only_keepers_are_against 22   /* W6 */
#define witnesses_are_fenced 23       /* W6 */
#define aborted_lacks_sources 24      /* W7 */

#define rival_first 25                /* S2 */
#define target_has_nothing_newer 26   /* S4 */
#define target_missed_no_removal 27   /* S4 */
#define commit_needs_precommit 28     /* S5 */

#define second_look_at_restored 29    /* R3 */
#define late_settle_is_not_clean 30   /* W7 */
#define doubt_keeps_nothing 31        /* W7 */
#define fence_after_forward 32        /* S5 */

#define replaced_is_inconclusive 33   /* E4 */
#define replaced_stands_in 34         /* S7 */
#define replaced_takes_it 35          /* S7 */
#define patch_waits_for_rebuild 36    /* S7 */
#define replaced_is_no_overlap 37     /* S7 */
#define stand_in_is_no_witness 38     /* W6 */
#define final_has_moved_on 39         /* W7 */
#define spare_witness 40              /* W7 */
#define quorum_has_spare 41           /* S7 */

#define removal_quorum_grows 42       /* W3 */
#define removal_needs_survivors 43    /* S5 */
#define survivors_exclude_rivals 44   /* S7 */
#define second_look_at_newest 45      /* R3 */
#define second_look_at_resolved 46    /* R3 */
#define second_look_at_behind 47      /* R3 */
#define hint_spares_later_put 48      /* R4 */
#define leftover_is_not_lost 49       /* R5 */
#define data_outlasts_doubt 50        /* D8 */

#define abort_voters_remember 51      /* paxos.pml only */
