package backup

import (
	"cmp"
	"context"
	"encoding/hex"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/scram"
)

var owner = model.UUID{1}

// rig is a broker that saves the metadata.
type rig struct {
	*testing.T
	store  *memstore.Store
	img    *metadata.Image
	writer *Writer
}

func newRig(t *testing.T, store *memstore.Store, settings ...string) *rig {
	cfg, _, err := config.Load(config.Options{Overrides: settings})
	require.NoError(t, err)
	r := &rig{T: t, store: store, img: metadata.Empty()}
	r.writer = NewWriter(Options{
		NodeID: 2, Logger: zap.NewNop(), Config: func() *config.Config { return cfg }, Image: func() *metadata.Image { return r.img },
		Open: func() (objectstore.Store, model.UUID, error) { return store, owner, nil },
	})
	r.apply(&metadata.ClusterRecord{ClusterID: "c"}, &metadata.RegisterBrokerRecord{ID: 2, Epoch: 1},
		&metadata.TierStoreRecord{Store: metadata.TierStore{Owner: owner}})
	return r
}

func (r *rig) apply(records ...metadata.Record) {
	b := metadata.NewBuilder(r.img)
	for _, record := range records {
		require.NoError(r, b.Apply(record))
	}
	b.SetPosition(r.img.Offset()+1, 1)
	var d *metadata.Delta
	r.img, d = b.Build()
	r.writer.MetadataChanged(d)
}

// change raises the next producer id and runs a round.
func (r *rig) change() {
	r.apply(&metadata.ProducerIDsRecord{Next: r.img.NextProducerID() + 1})
	r.writer.round(r.Context())
}

func (r *rig) saved() *Metadata {
	s, err := Open(r.Context(), r.store, MetadataPrefix(owner))
	require.NoError(r, err)
	m, err := ParseMetadata(s.Newest.Content)
	require.NoError(r, err)
	return m
}

func TestOnlyTheLastCopiesAreKeptAndEveryDamagedByteIsNoticed(t *testing.T) {
	r := newRig(t, memstore.New())
	for range 12 {
		r.change()
	}
	keys := r.store.Keys("")
	require.Len(t, keys, keptCopies)
	require.Equal(t, "clusters/AQAAAAAAAAAAAAAAAAAAAA/backup/metadata/00000000000000000012", keys[4])
	intact := r.store
	for i := range int64(len(intact.Content(keys[4]))) {
		r.store = intact.Clone()
		r.store.Damage(keys[4], i)
		require.EqualValues(t, 11, r.saved().NextProducerID, "byte %d", i)
	}

	intact.SetHook(func(q memstore.Request) memstore.Fault { return memstore.Fault{BreakOff: q.Key == keys[4]} })
	_, err := Open(t.Context(), intact, MetadataPrefix(owner))
	require.Error(t, err, "backup.BK5")
}

func TestWriterCatchesUpAfterAFault(t *testing.T) {
	for _, fault := range []memstore.Fault{{Err: objectstore.ErrDenied}, {LoseResponse: true}, {ArriveLate: true}, {FlipByte: true}} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, memstore.New())
			r.change()
			r.store.SetHook(func(memstore.Request) memstore.Fault { return fault })
			r.change()
			r.store.SetHook(nil)
			if fault.FlipByte {
				time.Sleep(verifyInterval)
			}
			r.writer.round(t.Context())
			require.EqualValues(t, 2, r.saved().NextProducerID, "%+v", fault)
			r.change()
			r.store.DeliverLate()
			require.EqualValues(t, 3, r.saved().NextProducerID, "%+v", fault)
			require.Empty(t, r.writer.Problems())
		})
	}
}

// runFor lets virtual time pass, and waits until the writer is idle.
func runFor(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestNewClusterIsSavedWithinSecondsAndThenOnceInEachInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, memstore.New())
		go r.writer.Run(t.Context())
		runFor(5 * time.Second)
		r.apply(&metadata.ProducerIDsRecord{Next: 1})
		runFor(5 * time.Second)
		require.EqualValues(t, 1, r.saved().NextProducerID)

		runFor(50 * time.Second)
		r.apply(&metadata.ProducerIDsRecord{Next: 2})
		runFor(55 * time.Second)
		require.EqualValues(t, 1, r.saved().NextProducerID)
		runFor(5 * time.Second)
		require.EqualValues(t, 2, r.saved().NextProducerID)
	})
}

func TestClusterIsSavedSoonAfterItClaimsTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, memstore.New())
		r.apply(&metadata.ProducerIDsRecord{Next: 1}, &metadata.TierAccessRecord{Access: metadata.TierReadOnly})
		go r.writer.Run(t.Context())
		runFor(time.Hour + time.Second)
		require.Empty(t, r.store.Keys(""))
		r.apply(&metadata.TierAccessRecord{Access: metadata.TierTakingOver})
		runFor(time.Second)
		require.EqualValues(t, 1, r.saved().NextProducerID)
	})
}

func TestEarlyRoundsDoNotBringTheWarningForward(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, memstore.New())
		r.store.SetHook(func(memstore.Request) memstore.Fault { return memstore.Fault{Err: objectstore.ErrDenied} })
		go r.writer.Run(t.Context())
		runFor(time.Minute)
		require.Empty(t, r.writer.Problems())
		runFor(time.Minute)
		require.Len(t, r.writer.Problems(), 1)
	})
}

func TestBrokerWithOldMetadataDoesNotReplaceNewer(t *testing.T) {
	store := memstore.New()
	cutOff, current := newRig(t, store), newRig(t, store)
	cutOff.change()
	for range 3 {
		current.change()
	}
	cutOff.change()
	cutOff.writer.round(t.Context())
	require.EqualValues(t, 3, current.saved().NextProducerID)
	require.Len(t, cutOff.writer.Problems(), 1)
}

func TestWriterLooksAgainAfterAnotherBrokerHadItsTurn(t *testing.T) {
	store := memstore.New()
	r, other := newRig(t, store), newRig(t, store)
	r.writer.round(t.Context())
	r.apply(&metadata.RegisterBrokerRecord{ID: 1, Epoch: 2})
	other.change()
	r.apply(&metadata.UnregisterBrokerRecord{ID: 1, Epoch: 2})
	r.writer.round(t.Context())
	require.Zero(t, r.saved().NextProducerID)
}

func TestPasswordsTokensAndSingleBrokersAreNotSaved(t *testing.T) {
	set := func(broker, key string) metadata.Record {
		return &metadata.ConfigRecord{Resource: metadata.ConfigResource{Type: metadata.ResourceBroker, Name: broker}, Key: key, Value: new("1")}
	}
	r := newRig(t, memstore.New())
	r.apply(set("", "log.retention.ms"), set("2", "log.retention.ms"), set("", "listener.name.a.ssl.key.password"), set("", "unknown"),
		&metadata.DelegationTokenRecord{Token: metadata.DelegationToken{ID: "t"}})
	r.change()
	require.Equal(t, []metadata.Record{set("", "log.retention.ms")}, r.saved().Records)
}

func TestCredentialsAreNotSavedInClearFromLevel9On(t *testing.T) { // backup.BK7
	user, err := scram.ParseUser("SCRAM-SHA-256=[name=alice,password=hush]")
	require.NoError(t, err)
	for _, secret := range []string{"", strings.Repeat("s", 32)} {
		r := newRig(t, memstore.New(), config.BackupSecretKey+"="+secret)
		r.apply(&metadata.SCRAMCredentialRecord{User: user})
		r.change()
		require.Equal(t, []metadata.Record{&metadata.SCRAMCredentialRecord{User: user}}, r.saved().Records, "release 0.10.0 may still restore it")
		r.apply(&metadata.FeatureRecord{Name: metadata.FeatureKbrokerVersion, Level: metadata.LevelRemovalRequests})
		r.change()
		s, err := Open(r.Context(), r.store, MetadataPrefix(owner))
		require.NoError(t, err)
		for _, part := range [][]byte{user.Credential.Salt, user.Credential.StoredKey, user.Credential.ServerKey} {
			require.NotContains(t, string(s.Newest.Content), string(part))
		}
		saved := r.saved().Credentials
		require.Equal(t, []string{"alice"}, saved.Users)
		r.change()
		require.Equal(t, saved, r.saved().Credentials, "backup.BK2")
		records, err := saved.Decrypt(secret)
		if secret == "" {
			require.ErrorIs(t, err, errNotSaved)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, []metadata.Record{&metadata.SCRAMCredentialRecord{User: user}}, records)
	}
	_, _, err = config.Load(config.Options{Overrides: []string{config.BackupSecretKey + "=hush"}})
	require.ErrorContains(t, err, "short enough to be guessed")
}

func TestBytesStayTheSame(t *testing.T) {
	const id = "01000000000000000000000000000000"
	offsets := Offsets{
		{Group: "g", PartitionID: model.PartitionID{Topic: owner, Partition: 2}, Offset: 9},
		{Group: "g", PartitionID: model.PartitionID{Topic: owner, Partition: 1}, Offset: 7, Metadata: "m"},
	}
	require.Equal(t, "02"+"0267"+id+"03"+"00000001"+"0000000000000007"+"026d"+"00"+"00000002"+"0000000000000009"+"01"+"00"+"00",
		hex.EncodeToString(offsets.Encode()))
	parsed, err := ParseOffsets(offsets.Encode())
	require.NoError(t, err)
	require.Equal(t, offsets, parsed)

	m := &Metadata{DeletedTiers: []model.UUID{owner}, NextProducerID: 5, Topics: []Topic{
		{Name: "t", ID: owner, TierID: owner, Partitions: 2, ReplicationFactor: 3, Configs: map[string]string{"k": "v"}},
	}}
	require.Equal(t, "02"+"0274"+id+id+"00000002"+"0003"+"02026b0276"+"00"+"01"+"02"+id+"0000000000000005"+"030000"+"00",
		hex.EncodeToString(flex.Append(nil, m.layout)))

	envelope := &Copy{Written: 1, ClusterID: "c", MetadataOffset: 2, Content: []byte{3}}
	require.Equal(t, "0000000000000001"+"0263"+"0000000000000002"+"0203"+"00", hex.EncodeToString(flex.Append(nil, envelope.layout)))
}

func TestHistoryOfOffsetsIsBoundedAndHasACopyNearEveryAge(t *testing.T) {
	const copies = 5000
	store := memstore.New()
	s := &Series{store: store, prefix: "offsets/", history: true}
	for i := range int64(copies) {
		require.NoError(t, s.Append(t.Context(), Copy{MetadataOffset: i + 1}))
	}
	require.Len(t, store.Keys(""), 45)
	s, err := Open(t.Context(), backwards{store}, "offsets/")
	require.NoError(t, err)
	for age := int64(0); age < copies; age += 1 + age/9 {
		found, err := s.Find(t.Context(), func(c Copy) bool { return c.MetadataOffset <= copies-age })
		require.NoError(t, err)
		require.InDelta(t, age, copies-found.MetadataOffset, float64(age)/3)
	}
}

// backwards lists in the reverse order.
type backwards struct{ objectstore.Store }

func (b backwards) List(ctx context.Context, q objectstore.Query) (objectstore.Page, error) {
	page, err := b.Store.List(ctx, q)
	slices.SortFunc(page.Objects, func(x, y objectstore.Info) int { return cmp.Compare(y.Key, x.Key) })
	return page, err
}
