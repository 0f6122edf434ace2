package metadata

import (
	"testing"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/stretchr/testify/require"
)

func members(img *Image) (ids []model.MemberID) {
	for _, c := range img.Controllers() {
		ids = append(ids, c.Member)
	}
	return ids
}

// A node that has lost its log has two members until the lost one is removed. At most one of them votes.
func TestControllersOfOneNode(t *testing.T) {
	lost, again, other := model.NewMemberID(2, 9), model.NewMemberID(2, 4), model.NewMemberID(1, 5)
	img, d := apply(t, Empty(), controller(2, 9, true), controller(2, 4, false), controller(1, 5, true))
	require.True(t, d.Controllers)
	require.False(t, d.IsEmpty())
	require.Equal(t, []model.MemberID{other, lost, again}, members(img), "by node, the voter first")
	_, _, err := img.Apply([]Record{controller(2, 4, true)})
	require.ErrorIs(t, err, ErrMismatch)
	next, _ := apply(t, img, &RemoveControllerRecord{Member: lost}, controller(2, 4, true))
	require.Equal(t, []model.MemberID{other, again}, members(next))
	require.True(t, next.Controller(again).Voter)
	require.Nil(t, next.Controller(lost))
	require.Len(t, img.Controllers(), 3, "metadata.M1")
	require.False(t, img.Controller(again).Voter, "metadata.M1")

	require.True(t, Diff(img, next).Controllers)
	require.False(t, Diff(img, img).Controllers)
	same, _ := apply(t, img, controller(1, 5, true))
	require.False(t, Diff(img, same).Controllers)
}
