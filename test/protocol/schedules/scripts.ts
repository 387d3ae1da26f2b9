/** Scripts that must pass. Each one once failed, or fails without a rule that test/sim/mutants can remove. */

export const SCRIPTS: Readonly<Record<string, string>> = {
  // ---- a writer learns its outcome

  "a put that was rolled back is not acknowledged, on four drives": `2+2
    put-if commit1=.tt. fence1=...h
    put-if drive=1 rest=...x
    tag
    resume`,
  "a put that was rolled back is not acknowledged, on sixteen drives": `12+4
    put-if commit1=........tttttttt fence1=h...............
    put-if drive=9 rest=x...............
    tag
    resume`,
  "a put that was read and deleted is not repeated after a drive has forgotten it": `2+2
    put
    put commit1=..hh
    resolve rest=...x settle1=..hx
    remove rest=..x.
    resolve
    forget
    forget drive=1
    resume`,
  "a put that was read and deleted is not repeated on eight drives": `4+4
    put
    put commit1=....hhhh
    resolve rest=.....xxx settle1=...xxxxx
    remove commit1=...xx...
    resolve
    resume`,
  "a removal by id does not take two objects": `2+2
    put
    remove commit1=..hh
    resolve rest=...x settle1=..xx
    put rest=..x.
    resolve
    resume`,
  "a plain removal does not take two objects": `4+2
    put
    remove-plainly commit1=..xxxx rollBack1=hh....
    resolve rest=....xx settle1=xx..xx
    put rest=xx....
    resolve
    resume`,
  "a conditional removal that took effect is not refused, on four drives": `2+2
    put
    remove-if commit1=..hh
    resolve rest=...x settle1=..xx
    put rest=..x.
    resolve
    resume`,
  "a conditional removal that took effect is not refused, on sixteen drives": `12+4
    put
    remove-if commit1=........hhhhhhhh
    resolve rest=............xxxx settle1=........xxxxxxxx
    put rest=........xxxx....
    resolve
    resume`,
  "a removal that took effect is not taken for aborted because of a later write of its id": `2+1
    put rest=..x
    remove commit1=.xt fence2=.hh
    put-if
    resume`,
  "a read does not combine a drive that missed a write with one on which it was rolled back": `2+1
    put
    put rest=..x settle1=.x.
    get read1=.h.
    put rest=.x.
    resolve
    resume read2=x..`,
  "a late precommit does not count on a drive that settled a replaced write": `4+2 hosts=6
    put-if commit1=....tt fence1=....xx precommit1=...h..
    resolve rollBack1=...x..
    put-if drive=5 rest=...x..
    resolve
    resume`,
  "a writer does not take a roll-forward for a settle": `3+3
    put
    tag commit1=..tttt fence1=....xx commit2=..h... settle1=xxxxxx
    resolve fence1=....xx rollForward2=...t..
    resume settle1=xxxxxx
    resolve`,
  "a writer rolls an unread drive forward with the metadata of a holder": `2+2
    put
    tag rest=...x
    tag pick=1 read1=...x rest=..t.`,
  "a drive that never had the version does not count against its removal": `2+1
    put commit1=..x
    remove commit1=.hx
    resolve`,
  "a write without a quorum is not aborted while a resolver can roll it forward": `2+2
    put
    tag commit1=..tt rollBack1=xx..
    resolve rest=...x`,
  "a removal is not aborted if a later resolver has settled it": `2+1
    put
    remove-if commit1=.tt fence1=h..
    resolve rest=..x
    resume`,
  "of two conditional removals that are both settled only one succeeds": `2+1
    put
    remove-if commit1=.hh
    remove-if drive=1 rest=x..
    resolve
    resume`,
  "a put in doubt does not keep a drive from counting for a removal later": `2+2
    put commit1=.xxx rollBack1=h...
    put
    remove drive=1 commit1=..xx rollBack1=.x.. commit2=hhhh
    resolve rest=...x
    resume pick=1`,
  "a removal is not aborted because of drives that got its id only later": `4+2
    put rest=....xx
    remove-if commit1=xxt... fence1=....hh
    resolve rest=..x...
    put`,
  "a read that meets the remains of an older version reads again": `2+2
    put rest=x..u
    get read2=...h
    put`,
  "a resolver does not wait for a drive that has been healed past the doubt": `3+3
    put rest=....xx
    remove commit1=.hhhxx
    replace
    heal read1=..h...
    resume pick=1 commit1=x.....`,
  "a commit that arrives after its roll-forward is not part of a fast quorum": `3+3
    put rest=....xx
    remove-if commit1=h.xx..
    remove-if commit1=x.....
    resolve rest=..xx..`,

  // ---- conditions

  "a conditional put and a conditional removal do not both succeed": `4+4
    put rest=.....xxx
    remove-if commit1=..xxx..h
    fence rest=xx...xxx
    put-if drive=2 commit1=.......x
    resume`,
  "a drive that has accepted a removal does not vouch for the version": `3+2
    put rest=..x..
    remove-if commit1=hx..x
    fence rest=x.xx.
    remove-if drive=1 commit1=x....
    resume`,
  "a conditional put meets a removal of several versions that takes effect in part": `2+1
    put rest=.x.
    put-version rest=.x.
    remove-several commit1=.hh
    put-if drive=2 commit1=x..
    resolve
    resume`,
  "a drive that forgets a roll-forward shows a higher promise": `4+2
    put-version
    put
    remove pick=1 commit1=...xxh
    resume settle1=.f....`,
  "a condition does not hold on drives that have forgotten a change": `2+2
    put
    put-version
    remove pick=1 clock=1 commit1=hhhh
    remove pick=1 settle1=ffff
    resume`,

  // ---- readers

  "a reader does not count a roll-forward that the writer's rollback undercuts": `3+3
    put
    tag commit1=...xxx rollBack1=hhh...
    resolve rest=x....x rollForward2=....t.
    resume`,
  "a reader looks again before it disregards the newest write": `2+2
    put
    put rest=x... settle1=xxxx
    get read2=...h
    remove drive=1 settle1=...f
    resume`,
  "a reader looks again before it disregards an older change": `2+1
    put
    tag commit1=.x. settle1=.xx
    get read1=.h.
    put-version rest=.x.
    remove drive=1 commit1=.x.
    put-dated`,
  "a reader looks again if a drive with the newest stamp differs": `2+1
    put
    put-version
    get read1=.h.
    remove drive=1 pick=1 commit1=.x.
    put-dated`,
  "a reader looks again if few drives show the newest stamp": `2+2
    put
    put rest=x... settle1=xxxx
    get read2=...h
    remove drive=1`,
  "a reader looks again if few drives show the newest metadata": `2+1
    put
    get read1=.h.
    put-version rest=.x.
    tag-several drive=1 settle1=.f.
    resume read2=x..`,
  "two readings differ if a write was settled between them": `2+2
    put
    tag commit1=.hhh
    get read3=h...
    tag pick=1 rest=x...
    resolve
    resume pick=1`,
  "a read does not combine a drive that missed a marker with one that was behind when it lost it": `2+1
    put
    mark rest=..x
    get read1=.h.
    put rest=.x.
    remove-if drive=1 settle1=.f.`,
  "a read does not combine a drive that missed a marker with one on which its removal was rolled forward": `2+2
    put
    mark rest=x...
    get read1=.h..
    put rest=.x..
    remove-if drive=1 commit1=.t.. settle1=hhhh
    resolve rest=..x. fence2=xxxx
    resume pick=1 settle1=.f..`,
  "a heal does not make a reader trust a drive that has gone back": `2+1
    put
    tag rest=.x.
    mark rest=..x
    get read1=.h.
    put-version rest=.x.
    remove drive=1 rest=..x
    heal rest=x..
    resume`,
  "a late commit does not make a reader trust a drive that has gone back": `2+1
    put
    put-version rest=..x
    remove commit1=hh.
    put-dated pick=1 commit1=.s.
    get read1=.h.
    put-version rest=.x.
    get pick=4
    resume
    resume
    resume`,
  "a reader looks twice at a drive that fell behind after the remover read it": `2+1
    put
    put-version rest=..x
    get read1=.h.
    remove commit1=hh.
    put-version rest=.x.
    get pick=4
    resume pick=1
    resume`,
  "a reader looks twice after a removal whose writer did not read every drive": `2+1
    put
    put-version rest=..x
    get read1=.h.
    remove read1=..x commit1=hh.
    put-version rest=.x.
    get pick=4
    resume pick=1 commit1=t..
    resume`,
  "a reader looks twice at a drive whose removal was completed by another": `2+1
    put
    mark rest=..x
    get read1=.h.
    heal
    remove commit1=h.h
    put rest=.x.
    remove pick=1 rest=.x.
    resolve`,
  "a reader looks twice at a drive that got a resolver's SETTLE without its fence": `3+3
    put
    mark rest=....xx
    get read1=h.....
    heal
    remove commit1=..hhhh
    put rest=xx....
    remove drive=2 pick=1 rest=xx....
    resolve fence1=x.....`,
  "a reader looks twice at a drive on which a refused commit has settled a removal": `3+3
    put
    mark rest=....xx
    get read1=h.....
    heal
    remove commit1=..hhhh
    put rest=xx....
    remove drive=2 pick=1 rest=xx....
    resolve rest=x.....
    put-if drive=2 commit1=.xxxxx`,
  "a refusal is not confirmed by drives that a removal has left unchanged": `2+1 pools=2
    put
    mark rest=..x...
    put-version drive=3
    tag read1=..hhhh
    remove pick=1 commit1=x.....
    remove drive=3 rest=x.....
    resume rest=.x....`,
  "two readings differ if a write was taken and rolled back between them": `2+1
    put
    put rest=..x settle1=.x.
    get read1=.h.
    put rest=.x. settle1=..x
    resolve rest=..x
    resume read2=x.. read3=xhh
    put rest=..x settle1=.x.
    resolve rest=.x.
    resume read1=xh.
    put rest=.x.
    resolve
    resume rest=x..`,
  "a reader does not take W holders for a commit if F is greater": `3+2
    put
    put commit1=...xx rollBack1=hhh..
    resume`,
  "a reader does not disregard a write that W drives may have precommitted": `4+2 hosts=3
    put
    put commit1=.....h
    resolve rest=.....x precommit1=....xx settle1=.hhhhh`,
  "a reader does not take a majority for a commit if the shards need more": `3+0
    put
    put commit1=..x rollBack1=hh.`,

  // ---- resolvers

  "a drive that forgets a fence still refuses an older rollback": `2+2
    put
    tag commit1=..xx rollBack1=hh..
    resolve rest=...x settle1=xx..
    evict
    evict drive=1
    resume`,
  "a precommitted write is not found to lack a quorum": `3+2
    put
    put commit1=...hh
    resolve rest=....x settle1=.hhhh`,
  "a resolver does not roll back what silent drives may have completed": `2+2
    put
    put commit1=...x settle1=xxxx
    resolve rest=xx..`,
  "a write in doubt does not replace an earlier one": `2+2
    put
    put commit1=...x settle1=xxxx
    resolve fence1=xhhh
    put commit1=hhh.
    resume rest=x...`,
  "a precommit is refused after a later fence": `3+2
    put
    put commit1=...hh
    resolve rest=....x precommit1=hhhhh
    resolve rollBack1=hhhhh
    resume pick=1 settle1=.hhhh
    resume pick=2`,
  "a roll-forward leaves a precommit also if F is W": `2+2
    put commit1=..xh
    resolve rest=...x settle1=h.x.
    remove rest=..x.
    forget
    forget drive=1`,

  // ---- several versions in one commit

  "no drive takes a part of a removal": `3+3
    put
    put rest=x.....
    put-version rest=x.....
    remove-several drive=1 commit1=.hhhh.
    resolve rest=...xx.
    resume commit1=.tttt.`,
  "a later change of one version does not prove a patch of several": `3+2
    put
    put-version
    tag-several commit1=.hhhh
    tag pick=1 rest=x....`,
  "one version that still has its stamp proves a patch of several": `2+1
    put
    put-version
    tag-several commit1=..x settle1=x..
    remove rest=x..
    resolve`,
  "a roll-forward patches every version": `2+1
    put
    put-version
    tag-several commit1=.hh
    resolve rest=..x`,

  // ---- two pools

  "a drive without the version does not guard it against a removal": `2+1 pools=2
    put rest=..x...
    remove-if commit1=hh....
    put-if drive=3 fence1=x..... read2=hhhhhh
    resume`,
  "a mover notices a tag whose stamp is forgotten": `2+1 pools=2
    put
    tag commit1=hhhhhh
    move clock=1 fence1=hhhhhh
    resume settle1=fff...
    resume`,
  "a roll-forward from few drives stops a write in the other pool": `2+1 pools=2
    put
    remove-if commit1=.hh...
    put-if drive=4 rest=x..... commit1=hhhhhh
    resolve rest=..x...
    resume pick=1`,
  "a writer does not roll forward what the other pool has not seen": `2+1 pools=2
    put
    tag commit1=.tt... fence2=hhhhhh
    move rest=x..... commit2=hhhhhh
    resume rest=..x...`,
  "a plain removal is not acknowledged because its version has moved": `2+1 pools=2
    put
    remove-plainly commit1=.xh...
    move
    resolve
    resume`,

  // ---- a replaced drive

  "a replaced drive does not vote against a version that it lacks": `2+2
    put-version commit1=...x
    replace
    put-version`,
  "a replaced drive does not complete a read quorum": `2+2
    put commit1=...x
    replace
    put-version`,
  "a replaced drive does not vote against a removal that it has lost": `2+2
    put
    remove-plainly commit1=.x.. settle1=...x
    replace
    put clock=-1 commit1=.h..`,
  "a rebuilt drive does not vote against a removal that its predecessor had": `4+2
    put
    remove commit1=....xx
    replace
    heal
    crash drive=1`,
  "a rebuilt drive does not vote against a removal with an older put that it has in doubt": `2+2
    put settle1=.x..
    remove-plainly settle1=...x
    replace
    put clock=-1 commit1=.h..
    heal settle1=.x..`,
  "a removal does not wait for drives that were healed after it": `3+3
    put rest=....xx
    remove commit1=.hhhxx
    replace
    heal read1=..h...
    resume pick=1 commit1=x.....`,
  "a removal does not stay for a lost drive if its version has been tagged since": `3+2
    put
    remove-plainly rest=...x. commit1=.xxx. commit2=..x.t fence1=..hhh
    tag-several
    replace drive=2`,
  "a frozen writer does not take its write back from a drive that has been replaced": `4+2
    put rest=....xx
    remove-plainly commit1=hx....
    resolve rest=..x...
    replace drive=3`,
  "a put that a lost drive may have had is rolled forward, not only settled": `3+3
    replace drive=3
    put
    put commit1=.x.xh.
    resolve`,
  "a removal that a lost drive may have had is rolled forward, not only settled": `3+2
    put
    remove-if commit1=.xxh.
    replace drive=2
    heal`,
  "a tag that a lost drive may have had stays if no other drive can take it": `3+1
    put rest=.x..
    tag settle1=..xx
    replace`,
  "a leftover removal does not outvote a tag that a lost drive had": `3+2
    put
    remove-plainly rest=...x. commit1=.xxx. commit2=..x.t
    tag-several
    replace drive=2`,
  "a rebuild does not pass over a version whose holders have all missed a SETTLE": `2+2
    put-version settle1=...x
    put
    replace drive=2
    heal settle1=xx..`,
  "a replaced drive does not stand in for one that a newer doubt occupies": `2+2
    put
    put-version commit1=.hhx
    replace
    heal settle1=h...
    put-version commit1=.xh.`,
  "a replaced drive with an older doubt is rolled forward before a put is acknowledged": `2+2
    put
    replace
    heal pick=1
    put-version commit1=.xh.
    put-version commit1=t...`,
  "a replaced drive that was healed after a put does not count for it": `2+2
    put rest=...x
    put-version commit1=hhhh
    replace
    heal pick=1
    resume commit1=t..t`,
  "a tag and a removal do not wait for each other after the loss of a drive": `2+2
    put-version
    put commit1=x...
    remove-plainly commit1=.hx.
    replace drive=1
    tag-several rest=...x`,
  "a put and a removal do not wait for each other on a replaced drive": `2+2
    put commit1=.x..
    replace
    heal pick=1 rest=.x..
    remove-plainly read1=.... read2=.... commit1=.tt. rest=xxxx
    put-version commit1=t..t rest=xxxx`,
  "a replaced drive with one of two versions does not count for their removal": `2+2
    put
    replace
    put-version
    put-version commit1=hhh.
    remove-several drive=1 read1=x... read2=x... commit1=...h
    resolve`,
  "a replaced drive with one of two versions does not count for their patch": `2+2
    put
    replace
    heal pick=1
    put-version commit1=x...
    put-version commit1=hhh.
    tag-several drive=1 read1=x... read2=x... commit1=...h
    resolve
    rebuilt`,
  "a later put on a replaced drive does not undo a removal": `2+2
    put commit1=..x.
    remove commit1=...x settle1=xxxx
    replace
    put-version rest=.x..
    resolve`,
  "a later put on a replaced drive does not undo a tag": `3+2
    put
    tag commit1=...tt rest=...xx read1=..... read2=..... settle1=xxxxx
    replace
    put-version commit1=.tt.. rest=.xx..`,
  "a frozen heal does not give a removed version to a replaced drive": `2+2
    put commit1=x...
    heal read3=...h
    remove drive=1 commit1=...x
    replace
    resume`,
  "a write is not aborted if the loss of one witness makes it undecided again": `2+2
    put commit1=...x
    put-version commit1=..x.
    fence
    put-version-if commit1=hhhh
    heal
    resume rollBack1=xxxx fence1=xx.. read2=hhhh
    replace drive=2
    resolve`,
  "three doubts do not block a key and its rebuild": `2+2
    replace
    put commit1=..x.
    fence
    put-version commit1=hhhh
    put-version commit1=hhhh
    remove-plainly commit1=.ttt rest=xxxx read1=.... read2=....
    resume pick=1 commit1=ttt. rest=xxxx
    resume commit1=t..t rest=xxxx`,
  "the end of a rebuild does not undo an acknowledged tag": `2+2
    put
    replace
    heal pick=1
    put-version commit1=x...
    put-version commit1=hhh.
    tag commit1=t..t settle1=xxxx
    rebuilt
    resolve`,
  "the end of a rebuild does not hide a tag that was read": `2+2
    replace
    heal pick=1
    put commit1=x...
    put-version commit1=hhh.
    tag commit1=...h
    resolve settle1=x.xx
    rebuilt`,
  "a put in the other pool does not keep an acknowledged tag in doubt after the loss of a drive": `3+2 pools=2
    put
    tag commit1=...tt fence2=...xx precommit1=...xx settle1=xx.xx
    put-version drive=5
    replace drive=2`,
  "a put in the other pool does not overlook a tag that the loss of a drive leaves undecided": `3+2 pools=2
    put
    tag commit1=hh........
    resolve rest=xx........ precommit1=xxx.......
    put-version-if drive=5 rest=...xx.....
    replace drive=2`,
  "a removal is decided although the only drive that knew its basis is lost": `3+2 pools=2
    put rest=....x
    remove-if commit1=.hhhh
    resolve rest=..xx. rollForward1=.u
    replace`,
  "a heal in the other pool does not keep a removal in doubt after the loss of a machine": `4+4 hosts=4 pools=2
    put drive=15 rest=............x...
    put-version
    remove commit1=...xxxxh........
    fence
    replace pick=1 drive=3
    heal drive=12`,
  "a rebuild does not wait for ever for a doubt in the other pool": `4+4 hosts=4 pools=2
    put drive=15 settle1=........xxxxxxx.
    put-version
    remove commit1=...xxxxh........
    fence
    replace pick=1 drive=3`,
  "a tag is not aborted because of a drive that has stood in for it, and is rebuilt by now": `2+2
    put rest=x...
    replace drive=2
    tag rollBack1=.x.h
    heal settle1=.f..
    resume rest=...x`,
  "a frozen resolver does not count a replaced drive for a removal": `2+2
    put rest=..x.
    remove commit1=.hxt
    resolve fence1=.h.x
    replace drive=2
    heal rest=x...
    resume read1=hhhh
    resume pick=1`,
  "a frozen resolver does not count a replaced drive against a put": `2+2
    put
    put commit1=tt.. read1=hhhh
    resolve clock=1 fence1=.hhh
    replace
    resolve rest=.x.. settle1=.xxx
    resume pick=1`,
  "a frozen writer does not trust its fence of the other pool": `2+2 pools=2
    put-if fence1=......hx
    put-if drive=4 rest=...x..x.
    replace
    resume rollBack1=hhhhhhhh
    resolve rest=..x.....`,
  "a delete after the loss of a machine does not come back as a lost version": `3+3 hosts=3
    put rest=.....x
    remove-plainly commit1=hhhhhh
    heal
    resume commit1=t..ttt read1=hhhhhh
    replace pick=1
    resume
    forget drive=1
    forget drive=2`,
  "a removal that has failed does not take effect after the loss of a machine": `3+3 hosts=3
    put
    remove commit1=hhhhhh
    put-version rest=.xx...
    remove rest=.xx...
    resume rollBack1=xxxxxx read1=.xx... fence1=.xx... read2=hhhhhh
    replace pick=1
    resolve`,
  "a tag is not repeated because two replaced drives have stood in for it": `3+3 hosts=3
    put rest=.....x
    tag commit1=t..tt. read2=hhhhhh
    replace pick=1
    heal
    resume rest=.xx...`,
  "a tag is not aborted because of a drive that was replaced after its read": `2+2
    put rest=x...
    tag read1=...h
    replace drive=2
    resume rollBack1=.x.h
    heal settle1=.f..
    resume rest=...x`,
  "a doubt does not wait for the drives of the other pool to agree": `4+4 hosts=4 pools=2
    put drive=15 rest=........x...x...
    put-version drive=15 rest=.........x...x..
    put-version
    remove commit1=...xxxxh........
    fence
    replace pick=1 drive=3`,
  "a frozen reader does not count a holder that has been replaced": `2+2
    put
    put commit1=..ht
    get read1=..hh read2=..hh
    replace
    heal rest=.x..
    resume read1=hhhh
    resume pick=1
    resolve`,
  "a frozen resolver does not count a drive that has been replaced": `3+3
    put-version
    tag-several commit1=xl.x.. fence1=.h....
    replace drive=2
    heal rest=....xx`,
  "a removal without a read does not empty a drive that has missed a version": `2+1
    put commit1=..x
    get read1=.h.
    put-version rest=.x.
    put
    remove-plainly drive=1 settle1=.f.
    resume read2=x..`,
  "a replaced drive is not the only overlap of two changes": `3+2
    put
    tag read1=..... commit1=...xt precommit1=.h... rest=...xx
    replace
    put-version commit1=..t.. rest=.x...
    get`,
  "a rebuild does not pass over a key that is written meanwhile": `4+4
    put rest=...x.xx.
    replace
    heal read3=h.......
    put-version`,
  "a frozen writer does not count a drive that has been replaced": `2+2
    put-version
    remove-if commit1=.hxh
    replace
    heal
    resume`,
  "a write that stays because of a lost drive is not aborted for its writer": `2+2
    put rest=x...
    replace drive=2
    tag rollBack1=hhhh
    heal doubts1=.... read1=.... fence1=.... precommit1=.... settle1=.x.. rest=xxxx
    resume rest=...x`,
  "a writer does not count the successor of a holder against its put": `2+2
    put
    put commit1=..ut read1=hhhh
    replace drive=2
    resume rest=x...`,
  "a heal does not return a version to a drive that a resolver has counted for its removal": `2+2
    put rest=...x
    remove-if commit1=.hhh
    resolve fence1=..u. rollForward1=hhhh
    heal rest=x... commit1=hhhh
    resume pick=1
    resume pick=1`,
  "a drive that a resolver has counted for a removal does not count for a put over that version": `3+3
    put rest=....xx
    remove-if commit1=.hhhhh
    resolve fence1=...u.. rollForward1=hhhhhh
    put-if drive=2 commit1=hhhhhh
    resume pick=1
    resume pick=1`,
  "a heal does not erase a put that its reading has disregarded": `2+1
    put
    tag rest=x..
    heal read1=hhh
    put-version commit1=.hh
    resume read3=hhh
    resume pick=1 commit1=..x
    resume rest=.x.`,
  "the stamp of a heal does not hide a tag from a roll-forward": `4+2
    put
    tag rest=x.....
    tag commit1=hhhhhh
    heal
    tag pick=1 commit1=..hhhh
    resume commit1=xx....
    resolve rest=....xx`,
  "the stamp of a heal does not hide a tag in a set of three": `2+1
    put rest=x..
    tag commit1=hhh
    heal
    tag pick=1 commit1=hhh
    resume commit1=x..
    resume commit1=.hh
    resolve rest=..x`,
  "a resolver does not roll back a heal": `2+2
    put rest=...x
    put-version rest=...x
    replace
    heal rest=...x settle1=hhhh
    remove drive=1 rest=x...
    resolve
    resume
    put-version`,
  "a reader looks twice at a drive that took a removal beside an undecided version": `2+1
    put
    mark rest=..x
    get read1=.h.
    put-version rest=.x.
    remove drive=1 rest=..x`,
  "a reader looks twice at a drive from which a heal has removed a version": `2+1
    put
    mark rest=..x
    get read1=.h.
    put-version rest=.x.
    remove drive=1 commit1=.x.
    heal node=4 rest=..x`,
  "a tag in a set of five survives the loss of a drive": `3+2
    put
    tag commit1=hhhhh
    tag pick=1 commit1=..hhh
    resume commit1=xx...
    replace drive=2
    heal`,
  "a tag on two of five drives does not block its key after the loss of a third": `3+2 pools=2
    put
    tag commit1=..hhh.....
    put-version drive=5
    replace drive=2`,
  "a frozen writer's condition is not met by the successor of a drive that counted for a removal": `2+2
    put rest=...x
    put-if read1=..h.
    remove-if commit1=..x. settle1=ff..
    replace drive=3
    resume rest=t...`,
  "a frozen writer's condition is not met by a rebuilt drive after a plain delete": `3+2
    put rest=....x
    put-if read1=..h..
    remove-plainly commit1=..tt. fence1=..xx. read1=..xx.
    replace drive=4
    heal
    resume rest=tt...`,
  "a version in a tier is rolled forward without shards": `2+2
    put
    tier commit1=..x. settle1=xxxx
    replace drive=3`,
  "a forgotten delete during the rebuild of a machine is not taken for a loss": `3+3 hosts=3
    replace pick=1
    put
    remove-if commit1=....xx settle1=ffff..`,
  "a removed marker does not return from fewer than half of the drives": `3+3 hosts=1
    put
    mark settle1=xx....
    remove rest=xx.... settle1=xxffff
    resolve rest=....xx`,
  "a patch that is aborted does not return from its last holder": `2+2
    put
    tag commit1=.ttt read1=.... rest=x...
    replace drive=1
    heal pick=1 rest=x...
    forget drive=1
    resolve rest=...x`,
  "a drive that has undone a replaced put does not deny it": `2+2
    put commit1=uuut read1=hhhh
    resolve settle1=x...
    put rest=x...
    forget drive=1
    forget drive=2
    resolve
    resume`,
  "a removal is not aborted by drives that may look as before again": `3+3 hosts=3
    put
    remove commit1=...xxh
    put-version rest=.xx...
    remove
    resume rollBack1=.xx... read2=.....h
    forget drive=4
    forget drive=5
    resolve rest=x..x..`,
  "a patch is not aborted by drives that may look as before again": `3+3 hosts=3
    put
    tag commit1=...xxh
    put-version rest=.xx...
    remove
    resume rollBack1=.xx... read2=.....h
    forget drive=4
    forget drive=5
    resolve rest=x..x..`,
  "a removal that is aborted does not return when a machine is replaced": `3+3 hosts=3
    put
    remove commit1=...xxh
    put-version rest=.xx...
    remove settle1=.....x
    resume rollBack1=.xx... read2=.....h
    replace pick=1
    put-version settle1=....ff`,
  "a replaced machine does not take a removal over a later put": `3+3 hosts=3
    put
    remove-if clock=1 commit1=h..hhh
    replace pick=1
    put rest=.xx...
    resolve`,
  "a replaced machine does not take a patch over its rival": `3+3 hosts=3
    put
    replace pick=1
    heal pick=1
    tag commit1=hhhhhh
    tag pick=1 commit1=h..hhh
    resume
    resolve`,
  "a replaced machine does not take a patch over one that it has forgotten": `3+3 hosts=3
    put
    put-version
    replace pick=1
    heal pick=1
    tag-several commit1=hhhhhh
    tag pick=1 commit1=.xx... settle1=ffffff
    resume commit1=h..hhh
    resolve`,
  "an empty object is not aborted by drives that a heal has made final": `12+4 empty=1
    put
    tag commit1=..........xxxxxx
    put-if commit1=hhhhhhhhhhhhhhhh
    heal
    resume rollBack1=xxxxxxxxxxxxxxxx read2=hhhhhhhhhhhhhhhh
    forget drive=10
    forget drive=11
    resolve rest=............xxxx`,
  "a removal is not acknowledged by a replaced machine that lacks the version": `3+3 hosts=3
    put
    replace pick=1
    put-version
    remove drive=1 pick=1 commit1=....xx settle1=xxxxxx
    put-version rest=.xx...
    resolve`,
  "a removal is not acknowledged by a replaced machine, beside a drive that is behind": `3+3 hosts=3
    put
    replace pick=1
    put-version commit1=.....x
    remove drive=1 pick=1 commit1=....xx settle1=xxxxxx
    resolve`,
  "two patches that split a replaced machine do not both take it": `4+3 hosts=3
    put
    replace pick=1
    heal pick=1
    tag commit1=hhhhhhh
    tag pick=1 commit1=...hhhh
    resume commit1=ttt....
    resolve`,
  "a removal is not acknowledged by a replaced machine that then forgets it": `3+3 hosts=3
    put
    replace pick=1
    heal pick=1
    remove commit1=....xx settle1=.xx.xx
    put-version rest=.xx...
    resolve`,
  "a resolver chooses no removal on two drives and a replaced machine": `3+3 hosts=3
    put
    replace pick=1
    heal pick=1
    remove-plainly commit1=....tt fence1=hhhhhh
    resolve rest=.....x settle1=.hh.hx
    resume settle1=.xx...
    put-version rest=.xx...
    resolve`,
  "a replaced machine takes no removal whose writer has not read it": `3+3 hosts=3
    put
    replace pick=1
    heal pick=1
    forget
    forget drive=3
    remove-plainly drive=1 commit1=....xx settle1=.xx.xx
    put-version rest=.xx...
    resolve`,
  "a tag is not aborted by a drive that has stood in for it and moved on": `2+2
    put commit1=x...
    replace drive=1
    tag drive=2 rollBack1=xxxx fence1=hhhh
    heal pick=1 settle1=..h.
    put commit1=..x.
    heal rest=..x.
    resume rest=...x`,
  "a late expiry does not remove a version that has become current": `3+3
    put commit1=....xx
    put-version
    expire pick=1 commit1=hhhhhh
    remove commit1=.xx...
    get
    resume commit1=h..hhh
    resolve
    get`,
  "nor does it on three drives, of which it could not read one": `2+1
    put commit1=..x
    put-version
    expire pick=1 rest=..x commit1=hhx
    remove commit1=x..
    get
    resume commit1=.hx
    resolve
    get`,
  "nor does it if all drives have the version": `3+3
    put
    put-version
    expire pick=1 commit1=hhhhhh
    remove commit1=.xx...
    get
    resume commit1=h..hhh
    resolve
    get`,
  "replaced drives do not make up for a failed roll-forward of a removal": `3+3 hosts=3
    put
    replace pick=1
    heal pick=1
    remove-plainly commit1=t..ttt fence1=.....x rollForward1=....xx settle1=.xx.xx
    put-version rest=.xx...
    resolve`,
  "nor do they for a resolver that is not its writer": `3+3 hosts=3
    put
    replace pick=1
    heal pick=1
    remove-plainly commit1=t..ttt fence1=hhhhhh
    resolve rest=.....x rollForward1=xxxxxx settle1=.hh.hx
    resume settle1=.xx...
    put-version rest=.xx...
    resolve`,
  "a removal is not completed on replaced drives because the others are occupied": `3+3 hosts=3
    put
    replace pick=1
    heal pick=1
    put-version commit1=hhhh..
    remove-plainly read1=...x.. read2=...x.. commit1=....tt settle1=fxxfxx
    resolve`,
  "a replaced holder of a removal does not let another replaced drive stand in": `3+3 hosts=3
    put
    replace pick=1
    heal pick=1 rest=...x..
    put-version commit1=hhhh..
    remove-plainly commit1=....tt fence1=hhhhhh
    resolve settle1=.hhhhh
    resume pick=1 settle1=fxxxxx
    resolve`,
  "three of five drives choose no tag, since one of them may be lost": `3+2
    put
    tag commit1=...tt fence1=...xx precommit1=..hxx
    resolve rest=xx...
    tag pick=1 rest=xx... rollBack1=hhhhh
    resolve rest=xx... settle1=xx.xx
    resume pick=1 rest=xx... settle1=xxxxx
    replace drive=2
    heal precommit1=xxxxx
    resume`,
  "two of five drives do not complete a patch of several versions after its rival": `3+2
    put
    put-version
    tag-several commit1=...tt fence1=...xx precommit1=..hxx
    resolve rest=xx...
    tag pick=1 read1=xx... commit1=xx... rollBack1=hhhhh
    resolve rest=xx...
    resume pick=1 rest=xx...
    replace drive=2
    heal
    resume`,
  "two of five drives do not complete an expiry after its rival": `3+2
    put
    put-version
    expire pick=1 commit1=...tt fence1=...xx precommit1=..hxx
    resolve rest=xx...
    remove drive=2 rest=xx... rollBack1=hhhhh
    resolve rest=xx...
    resume pick=1 rest=xx...
    get rest=xx...
    replace drive=2
    resolve
    get`,
  "three of five drives do not acknowledge a tag": `3+2
    put
    tag commit1=...xx settle1=xxxxx
    resolve`,
};

/** A dead node or a slow drive must not fail the last request of these, nor make it wait. */
export const SERVED: Readonly<Record<string, string>> = {
  "a node that dies while it sends a version to a tier leaves it readable": `12+4 hosts=4
    put
    tier commit1=h.h.h.h.h.h.h.h.
    get rest=x...x...x...x...`,
  "one of three nodes dies while it sends a version to a tier": `3+3 hosts=3
    put
    tier commit1=..h..h settle1=hhhhhh
    get rest=x..x..`,
  "a node dies while it moves a tiered version": `3+3 hosts=3 pools=2
    put
    tier
    move commit1=......h.hh.h
    get rest=......x..x..`,
  "a write heals the other pool if a holder there is slow": `2+2 pools=2
    put commit1=...s
    put drive=5 read1=s...`,
  "a write heals the other pool if a resolver has left a bare majority there": `3+2 pools=2
    put
    put commit1=...hh
    get rest=....s
    put drive=5`,
  "a writer rolls back what it never sent to the offline drives": `3+3 hosts=1
    put
    mark commit1=..ttxx rest=....xx
    get rest=....xx`,
  "a writer rolls its put forward from fewer than k drives": `4+2
    put
    put commit1=...ttt rest=....xx
    get rest=....xx`,
  "a removal does without a replaced machine that fails": `3+3 hosts=3
    put
    replace pick=1
    heal pick=1
    remove commit1=x..x..`,
  "a removal does without a replaced machine that hangs": `3+3 hosts=3
    put
    replace pick=1
    heal pick=1
    remove commit1=s..s..`,
  "an expiry needs no dead node": `4+2 hosts=3
    put
    put-version
    expire pick=1 rest=x..x..`,
  "an expiry heals the drive that it needs": `2+2
    put commit1=...x
    put-version
    expire pick=1 rest=x...`,
  "a writer heals the replaced drives that its quorum needs": `2+2 hosts=2
    put
    replace pick=1
    tag`,
  "so does a removal in a set of five": `3+2 hosts=3
    put
    replace pick=1
    remove`,
};
