package controller

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOrdinaryRequestDoesNotWaitBehindLargeOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _, request := lead(t)
		request(registration(2, 1))
		f.commit(t)
		request(heartbeatOf(2, 1))
		f.commit(t)

		f.stall = time.Second
		for i := range 10 {
			large := createRequest(topicRequest(fmt.Sprint("large", i), 1, 1))
			for range 5 {
				large.Topics = append(large.Topics, topicRequest(strings.Repeat("x", largeRequestBytes/4), 1, 1))
			}
			request(large)
		}
		request(createRequest(topicRequest("ordinary", 1, 1)))
		time.Sleep(time.Second)
		synctest.Wait()

		f.commit(t)
		f.commit(t)
		require.NotNil(t, f.Image().Topic("ordinary"))
		require.Equal(t, 2, f.Image().TopicCount(), "only the large request that was being served came first")
	})
}
