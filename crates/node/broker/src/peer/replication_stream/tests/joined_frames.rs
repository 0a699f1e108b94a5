//! Which followers get several appends in one frame.

use walrus_metadata::FeatureLevel;

use super::*;

#[tokio::test]
async fn appends_share_a_frame_unless_the_follower_is_too_old_for_that() {
    for (level, subject, expected) in
        [(FeatureLevel::NEWEST, Subject::Appends, 50), (FeatureLevel(4), Subject::Append, 1)]
    {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut leader = Leader::start(vec![peer(listener.local_addr().unwrap().port())]);
        let follower = PeerIdentity { level, ..identity(MEMBER) };
        let (mut reader, _half) = mute_as(follower, &listener).await;
        reader.greeted(Lane::Append);
        assert_eq!(leader.change().await, Heard::Connected(follower, 0));
        leader.push_all(0..50);
        let frame = soon(reader.next()).await.unwrap().unwrap();
        assert_eq!(frame.subject, subject.code());
        let mut appends = 0;
        joined::decode(&identity(LEADER), subject, frame.body, |_message| appends += 1).unwrap();
        assert_eq!(appends, expected);
    }
}
